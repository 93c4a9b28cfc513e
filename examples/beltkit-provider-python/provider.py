"""Answers one call of belt: the method is the argument, with JSON on stdin and stdout.

A table in SQLite stands in for a cloud, so these machines are only records.
"""

import json
import os
import sqlite3
import sys
from datetime import datetime, timezone
from ipaddress import ip_address
from typing import Any

Json = dict[str, Any]
SIZES = ("small", "large")


def check(requests: list[Json]) -> list[Json]:
    """Returns the reasons for which these machines would be refused."""
    unknown = {request.get("size", "small") for request in requests} - set(SIZES)
    return [{"message": f"there is no size {size}", "hint": "Use small or large."} for size in sorted(unknown)]


def list_machines(cloud: sqlite3.Connection, cluster_id: str) -> list[Json]:
    """Returns all machines of a cluster. belt recreates those that are missing here."""
    rows = cloud.execute("SELECT id, fields FROM machines WHERE cluster = ?", [cluster_id])
    return [
        {**json.loads(fields), "id": str(number), "privateAddress": str(ip_address("127.1.0.0") + number)}
        for number, fields in rows
    ]


def create(cloud: sqlite3.Connection, request: Json) -> Json:
    """Creates a machine, unless its cluster has one of that name."""
    cluster_id, name = request["clusterId"], request["name"]
    if problems := check([request]):
        return {"kind": "refused", "name": name, "reason": problems[0]["message"]}
    # A real machine would get hostPrivateKey and authorizedKeys of the request in its user data.
    fields = {
        **{key: request[key] for key in ("name", "group", "clusterId", "clusterName", "specHash")},
        "provider": "python",
        "state": {"kind": "running"},
        "size": request.get("size", "small"),
        "image": "plain",
        "region": "here",
        "user": "root",
        "port": 22,
        "hostKey": request["hostKey"]["publicKey"],
        "createdAt": datetime.now(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z"),
    }
    added = cloud.execute("INSERT OR IGNORE INTO machines VALUES (NULL, ?, ?, ?)", [cluster_id, name, json.dumps(fields)])
    machine = next(one for one in list_machines(cloud, cluster_id) if one["name"] == name)
    return {"kind": "accepted" if added.rowcount else "exists", "machine": machine}


def remove(cloud: sqlite3.Connection, machine: Json) -> Json:
    """Removes a machine by its id, which spares a successor of the same name."""
    cloud.execute("DELETE FROM machines WHERE id = ?", [machine["id"]])
    return {"kind": "removed", "machine": machine}


def main() -> None:
    given = json.load(sys.stdin)
    with sqlite3.connect(os.environ.get("MACHINES_DB", "machines.db")) as cloud:
        cloud.execute(
            "CREATE TABLE IF NOT EXISTS machines"
            " (id INTEGER PRIMARY KEY AUTOINCREMENT, cluster, name, fields, UNIQUE (cluster, name))"
        )
        answer = {
            "check": lambda: check(given),
            "list": lambda: list_machines(cloud, given),
            "create": lambda: [create(cloud, request) for request in given],
            "remove": lambda: [remove(cloud, machine) for machine in given],
        }[sys.argv[1]]()
    json.dump(answer, sys.stdout)


if __name__ == "__main__":
    main()
