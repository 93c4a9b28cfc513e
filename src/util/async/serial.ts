/**
 * The items, beginning with the one whose turn it is: by the number in the name, which does not change when other names come or go;
 * without a number, by the position.
 */
export function rotated<T>(items: readonly T[], name: string, position = 0): readonly T[] {
  const number = /(\d+)\D*$/.exec(name)?.[1];
  const turn = number === undefined ? position : Number(number) + items.length - 1;
  const first = turn % items.length;
  return [...items.slice(first), ...items.slice(0, first)];
}
