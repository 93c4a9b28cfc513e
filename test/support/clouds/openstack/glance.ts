import { filtersOf, firstPage } from "./markers.ts";
import { errorPage } from "./refusals.ts";
import { type Image, idFrom, type Operations, otherProject } from "./state.ts";

/** Glance's operations. */
export const glance: Operations = {
  "GET /image/v2/images": (project, call) => {
    const marker = call.query.get("marker");
    const start = project.images.findIndex(({ id }) => id === marker) + 1;
    if (marker !== null && start === 0) throw errorPage(400, "The marker is not known.");
    const filters = [...filtersOf(project, call)];
    const found = project.images.slice(start).filter((image) => filters.every(([key, value]) => image[key] === value));
    const { items, next } = firstPage(project, call, found);
    // The link is relative to the catalog's URL, not to the host.
    return { status: 200, body: { images: items, ...(next ? { next: next.replace(/^\/image/, "") } : {}) } };
  },
  "GET /image/v2/images/{id}": (project, { parameters }) => {
    const image = project.images.find(({ id }) => id === parameters["id"]);
    if (!image) throw errorPage(404, `No image found with ID ${parameters["id"]}`);
    return { status: 200, body: image };
  },
};

/** A public image. Give a second one of the same name an `id`. */
export function imageNamed(name: string, properties: Partial<Image> = {}): Image {
  return {
    id: idFrom(`image ${name}`),
    name,
    status: "active",
    visibility: "public",
    owner: otherProject,
    size: 2 ** 30,
    virtual_size: 2 ** 30,
    min_disk: 0,
    min_ram: 0,
    created_at: "2025-09-01T00:00:00Z",
    ...properties,
  };
}
