const directions: Readonly<Record<string, readonly [x: number, y: number]>> = {
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
};

/** `/` goes to the filter, Escape leaves it or the view, and the arrows move among the machines and tasks of the map. */
export function onKey(event: KeyboardEvent): void {
  const { key, target, ctrlKey, metaKey, altKey } = event;
  if (ctrlKey || metaKey || altKey || !(target instanceof HTMLElement)) return;
  if (target instanceof HTMLInputElement) {
    if (key === "Escape" && target.value === "") target.blur(); // the browser empties it first
    return;
  }
  const direction = directions[key];
  if (key === "/") document.querySelector("input")?.focus();
  else if (key === "Escape") location.hash = "#/";
  else if (direction && target.closest(".columns")) neighborOf(target, direction)?.focus();
  else return;
  event.preventDefault();
}

function neighborOf(from: HTMLElement, [x, y]: readonly [number, number]): HTMLElement | undefined {
  const middleOf = (element: Element): readonly [number, number] => {
    const { left, top, width, height } = element.getBoundingClientRect();
    return [left + width / 2, top + height / 2];
  };
  const [fromX, fromY] = middleOf(from);
  const ahead = [...document.querySelectorAll<HTMLElement>(".columns a")].flatMap((link) => {
    const [toX, toY] = middleOf(link);
    const along = (toX - fromX) * x + (toY - fromY) * y;
    const across = Math.abs((toX - fromX) * y + (toY - fromY) * x);
    return along > 8 ? [{ link, distance: along + 3 * across }] : [];
  });
  return ahead.toSorted((left, right) => left.distance - right.distance)[0]?.link;
}
