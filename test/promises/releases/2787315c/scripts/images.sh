# docs/stacks.md, "Images", with a registry that mg1 reaches on its own loopback.
. ~/checks.sh && cluster mg1
echo 1 >build && echo shop:first-login >login && start registry node registry.mjs && eventually 'has registry.out .'
belt ssh-config >ssh_config && start tunnel ssh -F ssh_config -R "5000:127.0.0.1:$(<registry.out)" "$(awk '/^Host /{ print $2; exit }' ssh_config)" 'echo ready; sleep 1h' && eventually 'has tunnel.out ready'
build() { inside shop_web sh -c 'echo $BUILD'; }

# The logins of the docker client are sent only with --with-registry-auth.
stack shop && service web 'image: "127.0.0.1:5000/web:1"' && echo first-login | docker login -u shop --password-stdin 127.0.0.1:5000 && exits 1 deploy --grace 1s
ok deploy --with-registry-auth && is "$(build)" 1 && ok image shop_web && says @sha256:
# A tag that has moved rolls its service, unless --resolve-image is `changed` or `never`.
echo 2 >build && ok preview --with-registry-auth --resolve-image changed --detailed-exit-code && ok preview --with-registry-auth --resolve-image never --detailed-exit-code
first=$(image shop_web) && ok deploy --with-registry-auth && is "$(build)" 2
# A rollback leaves the client's logins with the service, which can pull the old image again.
docker logout 127.0.0.1:5000 && docker container prune -f && docker rmi "$first" && ok rollback && is "$(build)" 1

# The logins of engine.registries travel with the services.
echo 'engine: { registries: [{ server: "127.0.0.1:5000", username: shop, password: "${PASSWORD}" }] }' >>cluster.yml && export PASSWORD=second-login && belt up --yes --set 'engine.registries.0.password=${PASSWORD}'
echo "shop:$PASSWORD" >login && echo 3 >build && ok deploy && is "$(build)" 3
# A changed login is sent at the next deploy, and restarts no task.
PASSWORD=third-login && echo "shop:$PASSWORD" >login && before=$(tasks shop_web) && ok deploy && is "$(tasks shop_web)" "$before"
echo 4 >build && docker service update -d --no-resolve-image --image 127.0.0.1:5000/web:4 shop_web && eventually 'is "$(build)" 4'
# docs/tasks.md: the login goes with a one-off task.
echo 5 >build && ok belt run shop_web -- sh -c 'echo $BUILD' && prints 5
# If the registry does not answer, a service keeps its digest.
ok deploy && is "$(build)" 5
signal registry TERM; signal tunnel TERM; wait; untouched 0 deploy

# --push needs no registry. The engine of mg1 stands in for that of this host.
docker import -c 'CMD ["sleep", "1d"]' -c 'ENV BUILD=6' box.tar 127.0.0.1:5000/web:1 && (. ~/mg1.env && ok deploy --push) && is "$(build)" 6 && ok image shop_web && says ^localhost:1/
remove_all service
