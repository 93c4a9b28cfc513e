import { useEffect, useState } from "preact/hooks";

/** A view, as its address names it: `#/`, `#/service/NAME` or `#/machine/NAME`, each with `?q=` for its filter or search. */
export interface Route {
  readonly view: "map" | "service" | "machine";
  readonly name: string;
  readonly query: string;
}

/** The address of a service or a machine. */
export function linkTo(view: Exclude<Route["view"], "map">, name: string): string {
  return `#/${view}/${encodeURIComponent(name)}`;
}

/** The view in the address, and a function that sets its query without a new entry in the history. */
export function useRoute(): readonly [Route, (query: string) => void] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => {
      setHash(location.hash);
      scrollTo(0, 0);
    };
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  const [path = "", search] = hash.split("?");
  const setQuery = (query: string): void => {
    const next = `${path || "#/"}${query && `?q=${encodeURIComponent(query)}`}`;
    history.replaceState(null, "", next);
    setHash(next);
  };
  const [, view, name = ""] = path.split("/");
  const query = new URLSearchParams(search).get("q") ?? "";
  // Unlike decodeURIComponent, this does not throw for a broken address.
  const decoded = new URLSearchParams(`name=${name}`).get("name") ?? "";
  return [{ view: view === "service" || view === "machine" ? view : "map", name: decoded, query }, setQuery];
}
