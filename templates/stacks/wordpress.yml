# WordPress with MySQL, on port 8080.
#
# Beside this file, with the name of the node that keeps the data in place of node1:
#
#   (umask 077; set -C; openssl rand -hex 24 > db-password.txt; openssl rand -hex 24 > db-root-password.txt)
#   export DATA_NODE=node1
#   belt stack deploy -c stack.yml wordpress
#
# Open the site at once: its first visitor chooses the administrator's password.
# MySQL reads both files at its first start only. To change a password later, run ALTER USER first.
version: "3.8"

x-data-node: &data-node
  constraints: ["node.hostname == ${DATA_NODE:?name the node that keeps the data}"]

services:
  web:
    image: wordpress:7
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-password]
    ports: ["8080:80"]
    networks: [default, database]
    # Uploads and plug-ins are files on one node, so there is one replica.
    volumes: ["site:/var/www/html"]
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1/wp-includes/images/blank.gif"]
      interval: 10s
      start_period: 1m
    deploy:
      placement: *data-node

  db:
    image: mysql:8.4
    environment:
      MYSQL_DATABASE: wordpress
      MYSQL_USER: wordpress
      MYSQL_PASSWORD_FILE: /run/secrets/db-password
      MYSQL_ROOT_PASSWORD_FILE: /run/secrets/db-root-password
    secrets: [db-password, db-root-password]
    networks: [database]
    volumes: ["db:/var/lib/mysql"]
    stop_grace_period: 1m
    healthcheck:
      # Over TCP, because the server that sets up the database listens only on a socket.
      test: [CMD, mysqladmin, ping, --host=127.0.0.1, --silent]
      interval: 10s
      start_period: 3m
    deploy:
      placement: *data-node

networks:
  database: { internal: true }

volumes:
  site:
  db:

secrets:
  db-password: { file: ./db-password.txt }
  db-root-password: { file: ./db-root-password.txt }
