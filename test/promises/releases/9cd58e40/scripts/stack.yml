services:
  web:
    image: localhost:1/box:1
    command: [/bin/busybox, sleep, 1d]
    environment: { RELEASE: "${RELEASE:-1}" }
    stop_grace_period: 1s
    deploy: { replicas: 3, endpoint_mode: dnsrr, update_config: { parallelism: 0 } }
