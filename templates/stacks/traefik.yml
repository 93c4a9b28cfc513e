# Traefik on ports 80 and 443 of one node, with certificates from Let's Encrypt.
#
# With your address and domain, and the name of the node that the domain points to in place of node1:
#
#   export DATA_NODE=node1 ACME_EMAIL=you@example.com
#   export ROUTES="shop.example.com=shop_web:80"
#   belt stack deploy -c stack.yml traefik
#
# Port 443 of that node must be open to the internet. A service of another stack joins the external network
# traefik-public. ROUTES lists such services as DOMAIN=SERVICE:PORT, with spaces between, and works in every cluster.
# If a manager takes tasks, which a drained one does not, a service can have these labels under deploy instead:
#
#     traefik.enable: "true"
#     traefik.http.routers.shop.rule: Host(`shop.example.com`)
#     traefik.http.services.shop.loadbalancer.server.port: "80"
#
# Behind the balancer of the cluster file, the domain points to the balancer. These variables are optional:
#
#     PORT_MODE=ingress    every node answers on 80 and 443, through the routing mesh; otherwise only DATA_NODE does
#     PROXY_FROM=private   for proxyProtocol: true; who may tell the client's address: private, or networks with commas between
#     ACME_DELAY=30s       the time for the balancer to find Traefik healthy, before a domain is checked; the default with either above
#     ACME_SERVER=URL      the directory of another certificate authority
#     ACME_CA=PEM          the certificate that signs that server's own, if it is not a public one
version: "3.8"

services:
  # One replica, because instances cannot share the file of certificates. The dashboard is off.
  proxy:
    image: traefik:v3
    entrypoint:
      - sh
      - -efc
      - |
        mkdir -p "$$ROUTES_FOLDER"
        for route in $$ROUTES; do
          case $$route in
            ?*=?*:[0-9]*) name=route$$((count += 1)) ;;
            *) echo "ROUTES: $$route is not DOMAIN=SERVICE:PORT" >&2; exit 2 ;;
          esac
          cat > "$$ROUTES_FOLDER/$$name.yml" <<END
        http:
          routers:
            $$name: { rule: 'Host("$${route%%=*}")', service: $$name }
          services:
            $$name: { loadBalancer: { servers: [{ url: "http://$${route#*=}" }] } }
        END
        done
        [ "$$PROXY_FROM" != private ] || PROXY_FROM=10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7
        for name in $${PROXY_FROM:+http https}; do
          set -- "$$@" "--entrypoints.$$name.proxyprotocol.trustedips=$$PROXY_FROM"
        done
        [ "$$PORT_MODE$$PROXY_FROM" = host ] || : "$${ACME_DELAY:=30s}"
        [ -z "$$ACME_DELAY" ] || set -- "$$@" "--certificatesresolvers.letsencrypt.acme.tlschallenge.delay=$$ACME_DELAY"
        if [ -n "$$ACME_CA" ]; then
          echo "$$ACME_CA" > /tmp/acme-ca.pem
          set -- "$$@" --certificatesresolvers.letsencrypt.acme.cacertificates=/tmp/acme-ca.pem
        fi
        exec traefik --providers.file.directory="$$ROUTES_FOLDER" "$$@"
      - sh
    environment:
      ROUTES: ${ROUTES:-}
      ROUTES_FOLDER: /tmp/routes
      PORT_MODE: ${PORT_MODE:-host}
      PROXY_FROM: ${PROXY_FROM:-}
      ACME_DELAY: ${ACME_DELAY:-}
      ACME_CA: ${ACME_CA:-}
    command:
      - --providers.swarm.endpoint=tcp://engine:2375
      - --providers.swarm.exposedbydefault=false
      - --providers.swarm.network=traefik-public
      - --providers.swarm.refreshseconds=2 # until the next look, requests go to tasks that an update has ended
      - --entrypoints.http.address=:80
      - --entrypoints.http.http.redirections.entrypoint.to=https
      - --entrypoints.https.address=:443
      - --entrypoints.https.asdefault=true
      - --entrypoints.https.http.tls.certresolver=letsencrypt
      - --certificatesresolvers.letsencrypt.acme.email=${ACME_EMAIL:?give the address for your account at the certificate authority}
      - --certificatesresolvers.letsencrypt.acme.caserver=${ACME_SERVER:-https://acme-v02.api.letsencrypt.org/directory}
      - --certificatesresolvers.letsencrypt.acme.storage=/certificates/acme.json
      - --certificatesresolvers.letsencrypt.acme.tlschallenge=true
      - --ping=true
    # The routing mesh hides the addresses of clients, unless a balancer sends them in a PROXY header.
    ports:
      - { target: 80, published: 80, mode: "${PORT_MODE:-host}" }
      - { target: 443, published: 443, mode: "${PORT_MODE:-host}" }
    networks: [public, engine]
    volumes: ["certificates:/certificates"]
    healthcheck:
      test: [CMD, traefik, healthcheck, --ping]
      interval: 10s
    deploy:
      labels: { belt.backup: live } # the certificates are one plain file
      placement:
        constraints: ["node.hostname == ${DATA_NODE:?name the node that keeps the data}"]

  # Traefik faces the internet, so it gets no socket. This lets it read the swarm, the variables of services too, and change nothing.
  engine:
    image: tecnativa/docker-socket-proxy:v0.4.2
    environment: { SERVICES: 1, TASKS: 1, NETWORKS: 1, NODES: 1, POST: 0 }
    networks: [engine]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    healthcheck:
      test: [CMD, wget, -qO, /dev/null, "http://127.0.0.1:2375/_ping"]
      interval: 10s
    deploy:
      mode: global
      endpoint_mode: dnsrr # works on kernels without IPVS too
      labels:
        belt.optional: without it, Traefik serves only the ROUTES of its stack file, and ignores the labels of services
      placement:
        constraints: [node.role == manager]
      update_config: { order: start-first, failure_action: rollback }

networks:
  public: { name: traefik-public }
  engine: { internal: true }

volumes:
  certificates:
