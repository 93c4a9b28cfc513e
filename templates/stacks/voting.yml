# Docker's sample voting app: vote on port 5000, see the result on port 5001.
#
# With the name of the node that keeps the data in place of node1:
#
#   export DATA_NODE=node1
#   belt stack deploy -c stack.yml voting
#
# This is a demonstration. The sample images have no version tags, and the names db and redis and a well-known
# password are compiled into them. So the stores ask for no password, and only this stack's services can reach them.
version: "3.8"

x-data-node: &data-node
  constraints: ["node.hostname == ${DATA_NODE:?name the node that keeps the data}"]

x-start-first: &start-first
  order: start-first
  failure_action: rollback

x-answers: &answers
  test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1/"]
  interval: 10s
  start_period: 30s

services:
  vote:
    image: dockersamples/examplevotingapp_vote:latest
    ports: ["5000:80"]
    networks: [queue]
    healthcheck: *answers
    deploy:
      replicas: 2
      update_config: *start-first

  # One replica: a browser's polling must reach the same process each time.
  result:
    image: dockersamples/examplevotingapp_result:latest
    ports: ["5001:80"]
    networks: [database]
    healthcheck: *answers
    deploy:
      update_config: *start-first

  worker:
    image: dockersamples/examplevotingapp_worker:latest
    networks: [queue, database]
    deploy:
      update_config: *start-first

  redis:
    image: redis:8-alpine
    command: [redis-server, --appendonly, "yes"]
    networks: [queue]
    volumes: ["queue:/data"]
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 10s
    deploy:
      placement: *data-node

  db:
    image: postgres:17-alpine
    environment:
      POSTGRES_HOST_AUTH_METHOD: trust
    networks: [database]
    volumes: ["db:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]
      interval: 10s
      start_period: 1m
    deploy:
      placement: *data-node

networks:
  queue:
  database:

volumes:
  queue:
  db:
