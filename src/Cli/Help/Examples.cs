namespace RaftCluster.Cli;

/// <summary>The examples in each command's <c>--help</c>. A test checks that all of them parse.</summary>
internal static class Examples
{
    private static readonly Dictionary<string, string[]> _all = new(StringComparer.Ordinal)
    {
        [""] = ["raftctl up", "raftctl status", "raftctl put greeting hello", "raftctl get greeting"],
        ["up"] = ["raftctl up", "raftctl up --replicas 2", "raftctl up --nodes 5 --data ./data --http-port 9001"],
        ["context"] =
        [
            "raftctl context add prod --endpoints https://10.0.0.1:8001 --ca certs/ca.crt --token-file admin-token",
            "raftctl context use prod",
        ],
        ["context add"] =
        [
            "raftctl context add prod --endpoints https://10.0.0.1:8001 --ca certs/ca.crt --token-file admin-token",
            "raftctl context add local --endpoints http://127.0.0.1:8001",
        ],
        ["context use"] = ["raftctl context use prod"],
        ["context unset"] = ["raftctl context unset"],
        ["context list"] = ["raftctl context list"],
        ["context show"] = ["raftctl context show", "raftctl context show prod --json"],
        ["context remove"] = ["raftctl context remove prod"],
        ["status"] =
        [
            "raftctl status",
            "raftctl status --wide",
            "raftctl status --disk",
            "raftctl status --json --endpoints http://10.0.0.1:8001",
        ],
        ["get"] =
        [
            "raftctl get config/web",
            "raftctl get config/web --rev 41 --json",
            "raftctl get config/web --consistency local",
        ],
        ["put"] =
        [
            "raftctl put config/web '{\"port\":80}' --content-type application/json",
            "raftctl put config/web --file web.json",
            "raftctl put -- handle @ada",
            "raftctl put seen/n1 up --ttl 30s",
        ],
        ["delete"] = ["raftctl delete config/web", "raftctl delete --prefix config/"],
        ["list"] =
        [
            "raftctl list --prefix config/",
            "raftctl list --prefix config/ --separator /",
            "raftctl list --start a --end b --limit 100 --json",
        ],
        ["history"] = ["raftctl history config/web", "raftctl history config/web --limit 5 --json"],
        ["import"] =
        [
            "raftctl import users.json --table users --key id --create",
            "raftctl import cities.csv --table cities --key id --create",
            "raftctl import export.ndjson --table users --keep-existing",
            "raftctl import - --prefix /registry/ --to registry/",
            "raftctl import --from-etcd http://10.0.0.1:2379",
        ],
        ["export"] =
        [
            "raftctl export users users.json",
            "raftctl export users users.xlsx",
            "raftctl export users --format csv",
            "raftctl export kv --prefix config/",
        ],
        ["watch"] = ["raftctl watch --from 0 --prefix config/", "raftctl watch --json"],
        ["add"] = ["raftctl add visits 1", "raftctl add ada -3 --table users --column credit"],
        ["append"] = ["raftctl append journal started"],
        ["txn"] = ["raftctl txn transfer.json"],
        ["table"] = ["raftctl table list"],
        ["table create"] =
        [
            "raftctl table create users -c name:string -c logins:number=0",
            "raftctl table create kv --max-bytes 1073741824 --or-change",
            "raftctl table create carts --leaderless",
        ],
        ["table ensure"] =
        [
            "raftctl table ensure users -c name:string -c 'email:string?' --unique email",
            "raftctl table ensure orders -c customer:string -c total:number --index top:customer,total --dry-run",
        ],
        ["table get"] = ["raftctl table get users", "raftctl table get users --at 2030-01-31T14:04:00+01:00"],
        ["table add-column"] =
        [
            "raftctl table add-column users 'email:string?'",
            "raftctl table add-column users credit:number=0",
        ],
        ["table drop-column"] = ["raftctl table drop-column users credit"],
        ["index"] = ["raftctl index list orders"],
        ["index create"] =
        [
            "raftctl index create users email email --unique",
            "raftctl index create orders by-customer customer placed",
        ],
        ["index list"] = ["raftctl index list orders"],
        ["index verify"] = ["raftctl index verify orders by-customer"],
        ["index duplicates"] = ["raftctl index duplicates users email"],
        ["index drop"] = ["raftctl index drop orders by-customer"],
        ["table list"] = ["raftctl table list"],
        ["table share"] =
        [
            "raftctl table share orders --with us --conflicts newest",
            "raftctl table share accounts --with us --home us/=us",
        ],
        ["table join"] = ["raftctl table join orders"],
        ["table unshare"] = ["raftctl table unshare orders"],
        ["table home"] = ["raftctl table home accounts eu/=us"],
        ["site"] = ["raftctl site list"],
        ["site add"] = ["raftctl site add us http://us1:8001"],
        ["site compare"] = ["raftctl site compare", "raftctl site compare us"],
        ["site check"] = ["raftctl site check eu", "raftctl site check eu --create --ignore token/ops"],
        ["site failover"] = ["raftctl site failover eu --yes", "raftctl site failover eu --force --yes"],
        ["site failback"] = ["raftctl site failback eu --yes"],
        ["site resume"] = ["raftctl site resume"],
        ["site list"] = ["raftctl site list"],
        ["site name"] = ["raftctl site name eu"],
        ["site remove"] = ["raftctl site remove us"],
        ["conflict"] = ["raftctl conflict list orders"],
        ["conflict list"] = ["raftctl conflict list orders", "raftctl conflict list orders --open --json"],
        ["conflict show"] = ["raftctl conflict show orders/42"],
        ["conflict resolve"] =
        [
            "raftctl conflict resolve orders/42 --take us",
            "raftctl conflict resolve orders/42 --value order.json",
        ],
        ["conflict watch"] = ["raftctl conflict watch orders --exec ./decide"],
        ["table drop"] = ["raftctl table drop users"],
        ["table copies"] = ["raftctl table copies carts"],
        ["table compare"] = ["raftctl table compare carts"],
        ["table placement"] = ["raftctl table placement carts", "raftctl table placement carts --wait"],
        ["table holders"] = ["raftctl table holders carts 42"],
        ["row"] =
        [
            "raftctl row put users ada '{\"name\":\"Ada\"}'",
            "raftctl row patch users ada '{\"logins\":2}'",
            "raftctl row list users --where name:eq:Ada --where logins:ge:1",
        ],
        ["row get"] = ["raftctl row get users ada"],
        ["row history"] = ["raftctl row history users ada"],
        ["row put"] = ["raftctl row put users ada '{\"name\":\"Ada\"}'"],
        ["row patch"] = ["raftctl row patch users ada '{\"logins\":2}'"],
        ["row add"] = ["raftctl row add items tea stock -1"],
        ["row add-element"] = ["raftctl row add-element items tea tags sale"],
        ["row remove-element"] = ["raftctl row remove-element items tea tags sale"],
        ["row touch"] = ["raftctl row touch sessions 42 --ttl 30m"],
        ["row insert"] = ["raftctl row insert users '{\"name\":\"Bob\"}'"],
        ["row delete"] = ["raftctl row delete users ada", "raftctl row delete orders --prefix ada/"],
        ["row list"] =
        [
            "raftctl row list users --where logins:ge:1",
            "raftctl row list orders --index by-customer --where customer:eq:7 --desc",
            "raftctl row list users --sort logins --desc --limit 10 --columns name,logins",
        ],
        ["lease"] = ["raftctl lease grant 30s"],
        ["lease grant"] =
        [
            "raftctl lease grant 30s",
            "raftctl put services/web/1 10.0.0.7:80 --lease $(raftctl lease grant 30s)",
        ],
        ["lease list"] = ["raftctl lease list"],
        ["lease get"] = ["raftctl lease get 17"],
        ["lease keep-alive"] = ["raftctl lease keep-alive 17"],
        ["lease revoke"] = ["raftctl lease revoke 17"],
        ["lock"] = ["raftctl lock jobs/nightly --wait 1m -- ./nightly.sh"],
        ["lock status"] = ["raftctl lock status jobs/nightly"],
        ["lock release"] = ["raftctl lock release jobs/nightly --force"],
        ["elect"] = ["raftctl elect scheduler --value $(hostname) -- ./schedule.sh"],
        ["elect leader"] = ["raftctl elect leader scheduler"],
        ["elect watch"] = ["raftctl elect watch scheduler"],
        ["member"] = ["raftctl member list"],
        ["member list"] = ["raftctl member list", "raftctl member list --json"],
        ["member add"] = ["raftctl member add n4 http://10.0.0.4:8001 10.0.0.4:7001"],
        ["member promote"] = ["raftctl member promote n4"],
        ["member demote"] = ["raftctl member demote n4"],
        ["member move"] = ["raftctl member move n2 --url http://10.0.0.9:8001 --peer 10.0.0.9:7001"],
        ["member set"] = ["raftctl member set n1 --priority 200", "raftctl member set n4 --zone b --weight 200"],
        ["placement"] = ["raftctl placement pause"],
        ["placement pause"] = ["raftctl placement pause"],
        ["placement resume"] = ["raftctl placement resume"],
        ["member remove"] = ["raftctl member remove n3"],
        ["member replace"] = ["raftctl member replace n2 n6 http://10.0.0.6:8001 10.0.0.6:7001 --dead"],
        ["subscription"] = ["raftctl subscription list"],
        ["subscription create"] =
        [
            "raftctl subscription create jobs --prefix jobs/ --on insert",
            "raftctl subscription create paid --table orders --where status:eq:paid --url https://hooks.example.com",
            "raftctl subscription create paid paid.json",
        ],
        ["subscription list"] = ["raftctl subscription list"],
        ["subscription show"] = ["raftctl subscription show jobs"],
        ["subscription pause"] = ["raftctl subscription pause jobs"],
        ["subscription resume"] = ["raftctl subscription resume jobs"],
        ["subscription replay"] =
        [
            "raftctl subscription replay jobs --from 800",
            "raftctl subscription replay jobs --dead",
        ],
        ["subscription dead"] = ["raftctl subscription dead jobs", "raftctl subscription dead jobs --discard"],
        ["subscription secret"] = ["raftctl subscription secret paid"],
        ["subscription delete"] = ["raftctl subscription delete jobs"],
        ["device"] = ["raftctl device list"],
        ["device list"] = ["raftctl device list --of-token ada"],
        ["device forget"] = ["raftctl device forget --of-token ada"],
        ["token"] = ["raftctl token list"],
        ["token create"] =
        [
            "raftctl token create web --role write --on kv/web/ --on orders",
            "raftctl token create prometheus --role monitor",
            "raftctl token create app --role write --limit requests=200 --without monitor",
        ],
        ["token list"] = ["raftctl token list"],
        ["token set"] = ["raftctl token set web --limit requests=20", "raftctl token set web --limit requests=none"],
        ["token usage"] = ["raftctl token usage"],
        ["token rotate"] = ["raftctl token rotate --exec 'scp {files}/* root@{host}:/etc/raftcluster/'"],
        ["token revoke"] = ["raftctl token revoke web"],
        ["token enable"] = ["raftctl token enable web"],
        ["token enable-role"] = ["raftctl token enable-role billing"],
        ["issuer"] = ["raftctl issuer list"],
        ["issuer create"] = ["raftctl issuer create shop --file shop.json"],
        ["issuer list"] = ["raftctl issuer list"],
        ["issuer show"] = ["raftctl issuer show shop"],
        ["issuer refresh"] = ["raftctl issuer refresh shop"],
        ["issuer enable"] = ["raftctl issuer enable shop"],
        ["issuer delete"] = ["raftctl issuer delete shop"],
        ["whoami"] = ["raftctl whoami", "raftctl whoami --token-file user.jwt"],
        ["cert"] = ["raftctl cert ca"],
        ["cert ca"] = ["raftctl cert ca", "raftctl cert ca --folder ./certs --days 3650"],
        ["cert node"] = ["raftctl cert node n1 10.0.0.1 raft1.example.com"],
        ["cert rotate"] = ["raftctl cert rotate --exec 'scp {files}/* root@{host}:/etc/raftcluster/'"],
        ["cert client"] = ["raftctl cert client kube-apiserver"],
        ["backup"] = ["raftctl backup save monday.backup"],
        ["backup save"] =
        [
            "raftctl backup save monday.backup",
            "raftctl backup save tuesday.backup --since monday.backup",
            "raftctl backup save - --node n2",
        ],
        ["backup list"] = ["raftctl backup list s3://vault/prod --s3-credentials ./credentials"],
        ["backup verify"] =
        [
            "raftctl backup verify monday.backup",
            "raftctl backup verify monday.backup tuesday.backup",
        ],
        ["backup load"] = ["raftctl backup load monday.backup"],
        ["backup restore"] =
        [
            "raftctl backup restore monday.backup tuesday.backup --data ./new/n1 --node n1",
            "raftctl backup restore /backups --to-time 2027-01-31T17:59:00Z --data ./new/n1 --node n1",
        ],
        ["undo"] =
        [
            "raftctl undo --table orders --to-time '10m ago'",
            "raftctl undo --table users --to-revision 1234 --until-revision 1290 --column plan --yes",
            "raftctl undo --prefix prices/ --to-revision 1234 --overwrite --yes",
            "raftctl undo --table orders --to-time 2027-01-20T09:00:00Z --archive /backups",
        ],
        ["recover"] =
        [
            "raftctl recover --data ./data/n1,./data/n3",
            "raftctl recover --data ./data/n1,./data/n3 --i-accept-data-loss",
        ],
        ["rolling-restart"] =
        [
            "raftctl rolling-restart",
            "raftctl rolling-restart --yes --exec 'ssh {host} systemctl restart raftcluster-node'",
            "raftctl rolling-restart --yes --skip n1,n2",
        ],
        ["log"] = ["raftctl log verify --data ./data/n1"],
        ["log dump"] = ["raftctl log dump --data ./data/n1"],
        ["log verify"] = ["raftctl log verify --data ./data/n1"],
        ["compact"] = ["raftctl compact", "raftctl compact --older 1h", "raftctl compact --keep 48213"],
        ["doctor"] = ["raftctl doctor", "raftctl doctor --all", "raftctl doctor --json"],
        ["top"] = ["raftctl top", "raftctl top --minutes 1 --json"],
        ["bundle"] = ["raftctl bundle", "raftctl bundle -o report.tar.gz --lines 500"],
        ["completion"] =
        [
            "source <(raftctl completion bash)",
            "raftctl completion fish > ~/.config/fish/completions/raftctl.fish",
        ],
        ["leader"] = ["raftctl leader show"],
        ["leader transfer"] = ["raftctl leader transfer n2", "raftctl leader transfer"],
        ["leader show"] = ["raftctl leader show"],
        ["failover"] = ["raftctl failover", "raftctl failover --to n3"],
        ["upgrade"] = ["raftctl upgrade finish"],
        ["upgrade finish"] = ["raftctl upgrade finish"],
        ["node"] = ["raftctl node drain n2"],
        ["node can-stop"] = ["raftctl node can-stop n2"],
        ["node drain"] = ["raftctl node drain n2"],
        ["node undrain"] = ["raftctl node undrain n2"],
        ["exit-codes"] = ["raftctl exit-codes"],
    };

    /// <summary>A command's examples; null when it has none.</summary>
    /// <param name="path">The names of the command and those above it, without the program's.</param>
    internal static IReadOnlyList<string>? Of(string path) => _all.GetValueOrDefault(path);
}
