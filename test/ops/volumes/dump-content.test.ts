import { expect, it } from "vitest";
import { rejectionsIn } from "../../../src/ops/volumes/backup/dump-content.ts";

it.each([
  ['ERROR:  role "app" does not exist', false, true],
  ["psql:<stdin>:40: ERROR:  duplicate key value violates unique constraint", true, true],
  ["ERROR 1062 (23000) at line 7: Duplicate entry", false, true],
  ['ERROR:  role "postgres" already exists', false, false],
  ['ERROR:  table "orders" does not exist', true, false],
  ["psql: error: the server is starting up", false, false],
])("%s, with blind drops: %s, fails a load: %s", (line, drops, fails) => {
  expect(rejectionsIn([line], drops)).toEqual(fails ? [line] : []);
});
