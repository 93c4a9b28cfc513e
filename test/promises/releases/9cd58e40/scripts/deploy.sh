# docs/stacks.md, docs/push.md and docs/tasks.md
belt up --yes
tar -C / -c bin/busybox | belt docker import - localhost:1/box:1
belt docker save localhost:1/box:1 >box.tar && belt push --input box.tar
belt stack deploy -c stack.yml shop
belt stack diff -c stack.yml shop
RELEASE=2 belt stack deploy -c stack.yml shop
belt stack ls
belt stack rollback shop
belt ps shop_web --all
belt logs shop_web --tail 20
belt exec shop_web.1 -- /bin/busybox false
belt run shop_web -- /bin/busybox echo migrated
belt service restart shop_web
belt service scale shop_web=2
belt stack diff -c stack.yml --detailed-exit-code shop
belt stack rollback shop --to-revision 2
