import { render, type VNode } from "preact";
import { useEffect } from "preact/hooks";
import { Activity } from "./activity.tsx";
import { signIn } from "./connection.ts";
import { MachineView, ServiceView } from "./details.tsx";
import { Health, verdictOf } from "./health.tsx";
import { onKey } from "./keys.ts";
import { SwarmMap } from "./map.tsx";
import { Command, Status } from "./parts.tsx";
import { type Route, useRoute } from "./route.ts";
import { type Board, useBoard, useNow } from "./state.ts";

function App(): VNode {
  const { board, link } = useBoard();
  const [route, setQuery] = useRoute();
  if (link === "refused") return <SignedOut />;
  return (
    <>
      <Bar board={board} route={route} setQuery={setQuery} />
      {link === "lost" && (
        <p class="banner" role="alert">
          belt ui does not answer, so nothing here is renewed. If it has ended, run it again and open its new link.
        </p>
      )}
      <main>
        {route.view === "service" && <ServiceView key={route.name} board={board} route={route} />}
        {route.view === "machine" && <MachineView key={route.name} board={board} route={route} />}
        {route.view === "map" && (
          <>
            <Health board={board} />
            <SwarmMap panel={board.map} query={route.query} />
            <Activity board={board} />
          </>
        )}
      </main>
    </>
  );
}

interface BarProps {
  readonly board: Board;
  readonly route: Route;
  readonly setQuery: (query: string) => void;
}

function Bar({ board, route: { view, name, query }, setQuery }: BarProps): VNode {
  const cluster = board.cluster?.data;
  const verdict = verdictOf(board, useNow());
  const title = [name, cluster?.name, "belt"].filter(Boolean).join(" · ");
  useEffect(() => {
    document.title = title;
  }, [title]);
  const prompt = view === "map" ? "Filter machines and tasks" : "Search the logs";
  return (
    <nav>
      <a href="#/" class="home">
        <img src="/icon.svg" alt="belt" />
        <b>{cluster?.name}</b>
        <span>{cluster?.provider}</span>
      </a>
      {view !== "map" && (
        <a href="#/">
          <Status {...verdict} />
        </a>
      )}
      {view !== "machine" && (
        <label>
          <input
            type="search"
            placeholder={prompt}
            aria-label={prompt}
            value={query}
            onInput={({ currentTarget }) => setQuery(currentTarget.value)}
          />
          <kbd>/</kbd>
        </label>
      )}
    </nav>
  );
}

function SignedOut(): VNode {
  return (
    <main class="signed-out">
      <img src="/icon.svg" alt="" />
      <h1>This browser needs a new link</h1>
      <p>Each link works once. Open the last one that belt printed in its terminal, or start it again:</p>
      <Command text="belt ui" />
    </main>
  );
}

addEventListener("keydown", onKey);
// A link that is pasted into an open tab only changes the fragment.
addEventListener("hashchange", () => location.hash.startsWith("#code=") && location.reload());
signIn().finally(() => render(<App />, document.body));
