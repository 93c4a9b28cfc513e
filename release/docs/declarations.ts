import { readFileSync } from "node:fs";
import path from "node:path";
import { type ESTree, parseSync } from "rolldown/utils";

/** A top-level declaration of a source file. */
export interface Declaration {
  readonly name: string;
  readonly node: Declared;
  /** Where its statement starts in the file, with `export`. */
  readonly start: number;
  readonly source: Source;
}

type Declared =
  | ESTree.Class
  | ESTree.Function
  | ESTree.TSInterfaceDeclaration
  | ESTree.TSTypeAliasDeclaration
  | ESTree.VariableDeclarator;

/** A name in another file. */
interface Link {
  readonly file: string;
  readonly name: string;
}

/** A parsed TypeScript file. Only the syntax is read: TypeScript 7 has no stable API, and public declarations spell out their types. */
export class Source {
  static readonly #parsed = new Map<string, Source>();
  readonly text: string;
  readonly #comments: readonly { readonly start: number; readonly end: number; readonly value: string }[];
  /** By local name. */
  readonly #names = new Map<string, Declaration | Link>();
  /** By exported name: a local name, or a name in another file. */
  readonly #exports = new Map<string, string | Link>();

  /** The file at an absolute path, parsed once. */
  static at(file: string): Source {
    return Source.#parsed.get(file) ?? new Source(file);
  }

  private constructor(file: string) {
    Source.#parsed.set(file, this);
    this.text = readFileSync(file, "utf8");
    const { program, comments, errors } = parseSync(file, this.text);
    if (errors.length > 0) throw new Error(`${file} does not parse: ${errors[0]?.message}`);
    this.#comments = comments;
    const beside = (from: string): string => path.resolve(path.dirname(file), from);
    for (const statement of program.body) {
      if (statement.type === "ExportAllDeclaration") throw new Error(`${file}: the reference cannot follow export *`);
      if (statement.type === "ImportDeclaration") this.#readImport(statement, beside);
      else if (statement.type === "ExportNamedDeclaration") this.#readExport(statement, beside);
      else this.#declare(statement, statement.start);
    }
  }

  /** The declarations that the file exports, by their exported names. */
  exports(): ReadonlyMap<string, Declaration> {
    return new Map(
      [...this.#exports.keys()].map((name) => {
        const found = this.#exported(name);
        if (found === undefined) throw new Error(`the declaration of the export ${name} was not found`);
        return [name, found];
      }),
    );
  }

  /** The declaration that a name means in this file; `undefined` for globals and for names from packages. */
  resolve(name: string): Declaration | undefined {
    const found = this.#names.get(name);
    return found === undefined || "node" in found ? found : Source.at(found.file).#exported(found.name);
  }

  /** The text of the doc comment right before a position, without its stars; empty if there is none. */
  docBefore(position: number): string {
    const comment = this.#comments.findLast(({ end }) => end <= position);
    if (!comment?.value.startsWith("*") || !/^[\s|]*$/.test(this.text.slice(comment.end, position))) return "";
    return comment.value.replace(/^[ \t]*\* ?/gm, "").trim();
  }

  #exported(name: string): Declaration | undefined {
    const found = this.#exports.get(name);
    if (typeof found === "string") return this.resolve(found);
    return found && Source.at(found.file).#exported(found.name);
  }

  #readImport({ source, specifiers }: ESTree.ImportDeclaration, beside: (from: string) => string): void {
    if (!source.value.startsWith(".")) return;
    for (const one of specifiers)
      if (one.type === "ImportSpecifier")
        this.#names.set(one.local.name, { file: beside(source.value), name: nameOf(one.imported) });
  }

  #readExport(statement: ESTree.ExportNamedDeclaration, beside: (from: string) => string): void {
    const { declaration, source, specifiers, start } = statement;
    for (const name of declaration ? this.#declare(declaration, start) : []) this.#exports.set(name, name);
    for (const { local, exported } of specifiers) {
      const name = nameOf(local);
      this.#exports.set(nameOf(exported), source ? { file: beside(source.value), name } : name);
    }
  }

  #declare(statement: ESTree.Node, start: number): readonly string[] {
    return declaredBy(statement).flatMap((node) => {
      if (node.id?.type !== "Identifier") return [];
      this.#names.set(node.id.name, { name: node.id.name, node, start, source: this });
      return [node.id.name];
    });
  }
}

function declaredBy(statement: ESTree.Node): readonly Declared[] {
  switch (statement.type) {
    case "VariableDeclaration":
      return statement.declarations;
    case "ClassDeclaration":
    case "FunctionDeclaration":
    case "TSInterfaceDeclaration":
    case "TSTypeAliasDeclaration":
      return [statement];
    default:
      return [];
  }
}

function nameOf(name: ESTree.ModuleExportName): string {
  return name.type === "Literal" ? name.value : name.name;
}
