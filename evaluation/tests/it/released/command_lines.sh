# shellcheck shell=bash disable=SC2086 # the variables hold several options
# Command lines that a release has accepted. Changing one needs an upgrade step in the changelog. `command_lines.rs`
# defines `evaluation`, and calls one of these functions in a copy of the folder `system`,
# with an HTTP server at $URL.

load="--rate 10 --duration 1s --warmup 0s --clients 2 --arrival constant --generators 1 --load-from outside --once"
load="$load --seed 1 --set load.timeout=5s"
hunted="veil.toml $load --system veil --mix view=1 --multicast --no-faults"
veil="$hunted --limit p99<9s --fault kill:n1@300ms+200ms"
output="--output out --json"
searched="--junit junit.xml --keep-data --no-tui --abort-on-fail"
watch="$searched --prometheus 127.0.0.1:0"
curl="--url $URL --request POST --header a:b --user a:b --user-agent a --cookie a=b --max-time 5s --location --compressed"
curl="$curl --http1.1 --insecure --rate 10 --duration 1s"
at_once="--jobs 1 --time-limit 0s"

searches() {
    # 0.1.3
    evaluation hunt $hunted $output $searched $at_once --driver process --shrink-limit 0s --exclude pause --include kill --one-node
    evaluation hunt store.toml $at_once --only kill --limit 'memory<1GB'
    evaluation simulate $veil $output --driver simulated --time-limit 1m --all --twice --liveness
    # 0.1.4
    evaluation hunt accept.toml $at_once --only kill --keep-going --secret token
    evaluation replay $veil $output $at_once --driver process --runs 1 $searched
    evaluation replay store.toml $at_once --secret token
    # 0.1.5
    evaluation hunt store.toml $at_once --shard 2/4
}

files() {
    # 0.1.3
    echo '{:type :invoke, :process 0, :f :read} {:type :fail, :process 0, :f :read}' >reads.edn
    echo '{:type :invoke, :process 0, :f :dequeue} {:type :fail, :process 0, :f :dequeue}' >queue.edn
    echo '{:type :invoke, :process 0, :f :txn, :value [[:append 1 1]]}' >lists.edn
    evaluation check reads.edn --model cas-register --initial 0 --json --svg figures
    evaluation check reads.edn --model set-full --linearizable
    evaluation check reads.edn --model bank --total 9 --negative-balances
    evaluation check queue.edn --model queue --no-duplicates
    evaluation check lists.edn --model list-append --isolation serializable
    evaluation init http-service example
    evaluation init github-workflow . --scenario store.toml --tarball "$URL/veil.tar.gz" --sha256 "$(printf %064d 0)"
    evaluation try store.toml --set vars.defect=none
    evaluation schema
    evaluation completions bash
}

runs() {
    # 0.1.3
    evaluation run $veil $output $watch --driver process
    evaluation run $curl --data a
    evaluation run $curl --data-raw @a
    evaluation run $curl --data-binary @store.toml
    evaluation run named.toml --capacity --rate 10..11 --duration 1s --limit 'p50<9s'
    evaluation run store.toml --output set
    evaluation export set/* --format json --output history.json
    evaluation report set/* --json --junit junit.xml
    evaluation overlay set/* set/* $output
    evaluation history set
    evaluation run veil.toml --seed 1 --output base
    evaluation run veil.toml --seed 1 --output head
    evaluation compare base head --allow-same --limit view.p50=50% --vary vars.tag --json --junit junit.xml
    evaluation run veil.toml --set repeat=2 --output experiment
    evaluation resume experiment/* --json $watch
    evaluation regress named.toml --base vars.defect=a --head vars.defect=b $output --allow-same --at-most 2 --order 2 \
        --others 100 --driver process --set load.timeout=5s --limit search.p50=50% --vary vars.tag --junit junit.xml
    evaluation simulate veil.toml --seeds 1..1 --vary-load
    evaluation simulate veil.toml --seeds 1..1 --backlog
    # 0.1.4
    evaluation run $curl --form a=b --secret a
}
