import path from "node:path";
import {
  API,
  type Checker,
  type Symbol as CompilerSymbol,
  type Project,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
} from "typescript/sync";

/**
 * A type as JSON. A string is a primitive (`number`), a literal (`'done'`, `1`, `true`) or a reference (`#Plan`). A list is a union
 * (`["|", …]`), a signature (`["=>", result, …parameters]`, each optional one as `["?", type]`), or a type from elsewhere with its
 * arguments (`["Promise", "#Plan"]`). An object has members: `name?` is optional, `()` and `new()` list its signatures, and `[]` is
 * its index signature.
 */
export type Shape = string | readonly [string, ...Shape[]] | Members;
export interface Members {
  readonly [name: string]: Shape;
}

/** The exports of a package, each as `value beltkit openCluster` or `type beltkit Plan`, and the named types that they refer to. */
export interface TypeSurface {
  readonly exports: Members;
  readonly types: Members;
}

/** The entry points of a checkout, by the names that programs import. */
export function entryPoints(checkout: string): Readonly<Record<string, string>> {
  return {
    beltkit: path.join(checkout, "src/index.ts"),
    "beltkit/conformance": path.join(checkout, "src/conformance/index.ts"),
  };
}

/** Opens a TypeScript project. The compiler checks only what it is asked about. */
export function openProject(tsconfig: string): Disposable & { readonly project: Project } {
  const api = new API({ cwd: path.dirname(tsconfig) });
  const project = api.createSnapshot({ openProjects: [tsconfig] }).getConfiguredProject(tsconfig);
  if (!project) throw new Error(`${tsconfig} is not a project`);
  return { project, [Symbol.dispose]: () => api.close() };
}

/** The exports of a checkout, as the compiler sees them in a project that has its entry points. */
export function typeSurface({ program, checker }: Project, checkout: string): TypeSurface {
  const reader = new ShapeReader(checker, path.join(checkout, "src"));
  const exports: Record<string, Shape> = {};
  for (const [entry, file] of Object.entries(entryPoints(checkout))) {
    const module = present(checker.getSymbolAtLocation(present(program.getSourceFile(file))));
    for (const exported of byName(checker.getExportsOfModule(module))) {
      const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      if (symbol.flags & SymbolFlags.Value)
        exports[`value ${entry} ${exported.name}`] = reader.shape(present(checker.getTypeOfSymbol(symbol)));
      if (symbol.flags & SymbolFlags.Type)
        exports[`type ${entry} ${exported.name}`] = reader.shape(checker.getDeclaredTypeOfSymbol(symbol));
    }
  }
  return { exports, types: Object.fromEntries([...reader.named].sort(([a], [b]) => (a < b ? -1 : 1))) };
}

class ShapeReader {
  readonly named = new Map<string, Shape>();
  readonly #references = new Map<number, string>();
  readonly #checker: Checker;
  readonly #sources: string;

  constructor(checker: Checker, sources: string) {
    this.#checker = checker;
    this.#sources = `${sources}/`.toLowerCase();
  }

  shape(type: Type): Shape {
    const known = this.#references.get(type.id);
    if (known) return known;
    const alias = type.getAliasSymbol();
    const symbol = alias && this.#isOwn(alias) ? alias : type.getSymbol();
    const isNamed = symbol && symbol.flags & (SymbolFlags.TypeAlias | SymbolFlags.Interface | SymbolFlags.Class);
    if (!isNamed || type.isTypeParameter()) return this.#structure(type);
    if (!this.#isOwn(symbol) && !this.#checker.isTupleType(type))
      return [symbol.name, ...(symbol.declarations[0]?.path.includes("/zod/") ? [] : this.#arguments(type))];
    let name = symbol.flags & SymbolFlags.Class && !type.isTypeReference() ? `typeof ${symbol.name}` : symbol.name;
    while (this.named.has(name)) name += "'";
    this.#references.set(type.id, `#${name}`);
    this.named.set(name, "never"); // holds the name while the members are read
    this.named.set(name, this.#structure(type));
    return `#${name}`;
  }

  #structure(type: Type): Shape {
    if (type.isErrorType()) throw new Error("a type of the package does not resolve");
    if (type.isStringLiteralType()) return `'${type.value}'`;
    if (type.flags & TypeFlags.Boolean) return "boolean";
    if (type.isTypeParameter()) return "unknown";
    if (type.isTemplateLiteralType()) return "string";
    if (type.isUnionType()) return ["|", ...type.getTypes().map((one) => this.shape(one))];
    if (this.#checker.isTupleType(type)) return ["Tuple", ...this.#arguments(type)];
    if (type.isObjectType() || type.isIntersectionType()) return this.#members(type);
    return this.#checker.typeToString(type);
  }

  #members(type: Type): Members {
    const checker = this.#checker;
    const members: Record<string, Shape> = {};
    for (const property of byName(checker.getPropertiesOfType(type))) {
      if (/^(?:__)?#|^prototype$/.test(property.name)) continue;
      const name = property.name.replace(/^__(@\w+)@\d+$/, "$1");
      // What a class inherits from Error is the platform's, not the package's.
      if (property.declarations.length > 0 && !this.#isOwn(property) && !name.startsWith("@")) continue;
      members[property.flags & SymbolFlags.Optional ? `${name}?` : name] = this.shape(
        present(checker.getTypeOfSymbol(property)),
      );
    }
    for (const [key, kind] of [
      ["()", SignatureKind.Call],
      ["new()", SignatureKind.Construct],
    ] as const) {
      const signatures = checker.getSignaturesOfType(type, kind);
      if (signatures.length > 0) members[key] = ["|", ...signatures.map((one) => this.#signature(one))];
    }
    for (const { valueType } of checker.getIndexInfosOfType(type)) members["[]"] = this.shape(valueType);
    return members;
  }

  #signature(signature: Signature): Shape {
    const parameters = signature.getParameters().map((parameter): Shape => {
      const shape = this.shape(present(this.#checker.getTypeOfSymbol(parameter)));
      const node: object = parameter.valueDeclaration?.resolve() ?? {};
      const isOptional = ["questionToken", "initializer", "dotDotDotToken"].some((key) => Reflect.get(node, key));
      return isOptional ? ["?", shape] : shape;
    });
    return ["=>", this.shape(present(this.#checker.getReturnTypeOfSignature(signature))), ...parameters];
  }

  #arguments(type: Type): readonly Shape[] {
    return type.isTypeReference() ? this.#checker.getTypeArguments(type).map((one) => this.shape(one)) : [];
  }

  #isOwn({ declarations }: CompilerSymbol): boolean {
    return declarations.some((one) => one.path.toLowerCase().startsWith(this.#sources));
  }
}

function byName(symbols: readonly CompilerSymbol[]): readonly CompilerSymbol[] {
  return symbols.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function present<T>(value: T | undefined): T {
  if (value === undefined) throw new Error("the compiler has no answer");
  return value;
}
