# docs/scaling.md, and the ways out in docs/guards.md
belt up --yes
belt resize node2 1gb
belt ssh node2 -- 'docker volume create rows && echo row >/var/lib/docker/volumes/rows/_data/table'
belt rm node2 --yes
belt rm node2 --yes --allow-data-loss
belt scale workers=2 --yes
belt plan --out plan.json
belt up --plan plan.json
