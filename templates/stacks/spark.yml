# Apache Spark in standalone mode: a master and its workers.
#
#   export SPARK_WORKERS=2
#   belt stack deploy -c stack.yml spark
#
# Whoever reaches the master can run code on the workers, so no port is published. Submit jobs from inside:
#
#   belt exec spark_master -- /opt/spark/bin/run-example --master spark://master:7077 SparkPi
version: "3.8"

x-image: &image apache/spark:4.2.0

services:
  # A new master knows nothing of running jobs, and two would split the workers: the old one stops first.
  master:
    image: *image
    hostname: master
    command: [/opt/spark/bin/spark-class, org.apache.spark.deploy.master.Master, --host, master]
    healthcheck:
      test: [CMD, bash, -c, ": < /dev/tcp/master/8080"]
      interval: 10s
      start_period: 1m
    deploy:
      # Executors call a driver back on any port, so the name must be the task's own address.
      endpoint_mode: dnsrr

  worker:
    image: *image
    command: [/opt/spark/bin/spark-class, org.apache.spark.deploy.worker.Worker, "spark://master:7077"]
    environment:
      SPARK_WORKER_CORES: ${SPARK_WORKER_CORES:-1}
      SPARK_WORKER_MEMORY: ${SPARK_WORKER_MEMORY:-1g}
      SPARK_WORKER_DIR: /tmp/work
    healthcheck:
      test: [CMD, bash, -c, ": < /dev/tcp/$$HOSTNAME/8081"]
      interval: 10s
      start_period: 1m
    deploy:
      replicas: ${SPARK_WORKERS:-2}
      endpoint_mode: dnsrr
      update_config: { order: start-first, failure_action: rollback }
