import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

interface Place {
  readonly x: number;
  readonly y: number;
}

/** With more boxes, motion is noise. */
const mostMoving = 400;
const timing = { duration: 600, easing: "cubic-bezier(.3, 0, .1, 1)" };

/**
 * Moves the boxes of tasks from where they were. The swarm never moves a task but replaces it, so a new one sets out from the last
 * box of its slot.
 *
 * @param shown changes whenever the boxes may have.
 */
export function useMotion(shown: unknown): RefObject<HTMLDivElement | null> {
  const map = useRef<HTMLDivElement>(null);
  const before = useRef<{ tasks: Map<string, Place>; slots: Map<string, Place>; width: number }>(null);
  useLayoutEffect(() => {
    const boxes = [...(map.current?.querySelectorAll<HTMLElement>("[data-task]") ?? [])];
    const width = map.current?.offsetWidth ?? 0;
    const isStill = boxes.length > mostMoving || matchMedia("(prefers-reduced-motion: reduce)").matches;
    const last = before.current?.width === width ? before.current : undefined;
    const now = { tasks: new Map<string, Place>(), slots: new Map<string, Place>(), width };
    before.current = now;
    for (const box of isStill ? [] : boxes) {
      const { task = "", slot = "" } = box.dataset;
      const place = { x: box.offsetLeft, y: box.offsetTop }; // unlike its rectangle, not changed by a running animation
      now.tasks.set(task, place);
      now.slots.set(slot, place);
      if (!last) continue;
      const isNew = !last.tasks.has(task);
      const from = last.tasks.get(task) ?? last.slots.get(slot) ?? place;
      const [x, y] = [from.x - place.x, from.y - place.y];
      if (x !== 0 || y !== 0) box.animate({ translate: [`${x}px ${y}px`, "0 0"], zIndex: [1, 1] }, timing);
      else if (isNew) box.animate({ opacity: [0, 1], scale: [0.8, 1] }, timing);
    }
  }, [shown]);
  return map;
}
