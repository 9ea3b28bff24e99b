using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Drills;

/// <summary>One production cluster, its operator and the manual. Procedures act through it.</summary>
internal sealed class Drill : IDisposable
{
    /// <summary>The options that only make a drill quick, and its moves slow.</summary>
    private static readonly Dictionary<string, string> _settings = new()
    {
        ["election-timeout"] = "1500ms",
        ["heartbeat-interval"] = "200ms",
        ["move-rate"] = "64KiB",
    };

    private static readonly Dictionary<string, string> _ofLearner = new()
    {
        ["promote"] = "never",
        ["backup-folder"] = "/backups",
        ["archive-every"] = "1s",
    };

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan _pace = TimeSpan.FromMilliseconds(200);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentDictionary<string, bool> _run = [];
    private readonly Lock _noting = new();
    private readonly string _manual;
    private volatile Host[] _hosts = [];
    private int _machines;
    private int _turns;

    /// <param name="folder">Where the transcript and the nodes' logs go.</param>
    /// <param name="manual">The source tree whose pages are followed.</param>
    /// <param name="seed">Decides the procedures' choices.</param>
    /// <param name="current">The release under test.</param>
    /// <param name="first">The release that is installed at first.</param>
    public Drill(string folder, string manual, int seed, Release current, Release first)
    {
        (Folder, _manual, Chance, Current) = (folder, manual, new Random(seed), current);
        Operator = new Host(this, 250, "operator", HostRole.Workstation, "") { Release = first };
        Sandbox.CreateDirectory(Operator.PathOf("tmp"));
        (Api, Access, Rows, OtherSite) = (new Api(this), new Access(this), new Ledger(this), new OtherSite(this));
    }

    public static IReadOnlyList<string> Zones { get; } = ["a", "b", "c"];

    public string Folder { get; }

    public Random Chance { get; }

    public Release Current { get; }

    /// <summary>How many nodes each site has, in a procedure with sites of its own.</summary>
    public int SiteNodes { get; init; } = 1;

    /// <summary>The operator's workstation. It has the CA in <c>certs</c>, and <c>admin-token</c>.</summary>
    public Host Operator { get; }

    public Api Api { get; }

    public Access Access { get; }

    public Ledger Rows { get; }

    public OtherSite OtherSite { get; }

    /// <summary>The hosts in service, running or not. After a procedure, exactly these must be the members.</summary>
    public IReadOnlyList<Host> Hosts => _hosts;

    public List<Host> Voters => [.. _hosts.Where(host => host.Role == HostRole.Voter)];

    public Host Learner => _hosts.First(host => host.Role == HostRole.Learner);

    public Host Replica => _hosts.First(host => host.Role == HostRole.Replica);

    /// <summary>The running voters, in turn.</summary>
    public Host AnyVoter =>
        Voters.FindAll(voter => voter.IsUp) is [_, ..] running
            ? running[Interlocked.Increment(ref _turns) % running.Count]
            : throw new DrillException($"no voter runs: {Ends()}");

    /// <summary>Reads a section of the manual, such as <c>members.md#clones</c>.</summary>
    public Section Page(string name) => Section.Read(_manual, name);

    public Host Pick(IReadOnlyList<Host> hosts) => hosts[Chance.Next(hosts.Count)];

    /// <summary>Puts a new machine into service, with a certificate and a token file. Its node is not started.</summary>
    /// <param name="role">What it is to be.</param>
    /// <param name="zone">Its zone.</param>
    /// <param name="id">Its node's name; by default a new one.</param>
    /// <param name="address">Its address; by default a new one.</param>
    public async Task<Host> AddHostAsync(HostRole role, string zone, string? id = null, string? address = null)
    {
        var number = ++_machines;
        var host = new Host(this, number, id ?? $"n{number}", role, zone) { Release = Operator.Release };
        host.Address = address ?? host.Address;
        foreach (var (name, value) in _settings.Concat(role == HostRole.Learner ? _ofLearner : []))
        {
            host.Settings[name] = value;
        }

        Array.ForEach(["tmp", "/data", "/mnt", "/var/lib"], path => Sandbox.CreateDirectory(host.PathOf(path)));
        await Access.ProvisionAsync(host);
        OtherSite.Provision(host);
        _hosts = [.. _hosts, host];
        return host;
    }

    /// <summary>Returns an address that no host has had.</summary>
    public string NewAddress() => $"10.0.0.{++_machines}";

    /// <summary>Kills the nodes of hosts, and takes them out of service. Their files stay.</summary>
    public async Task RetireAsync(params IReadOnlyList<Host> hosts)
    {
        _hosts = [.. _hosts.Except(hosts)];
        await Task.WhenAll(hosts.Select(host => host.KillAsync()));
    }

    /// <summary>The option with which a host joins the running voters.</summary>
    public string JoinOption(Host host) =>
        $"--join {string.Join(',', Voters.Where(voter => voter != host && voter.IsUp).Select(voter => voter.Url))}";

    /// <summary>Starts a host's node as a new member, with the usual options.</summary>
    public void Join(Host host) =>
        host.Start(
            new ShellCommand(
                $"raftcluster-node{(host.Role == HostRole.Replica ? " --replica" : "")} --node {host.Id} --data {host.Data} "
                    + $"--http {host.Url} --peer {host.Peer} {JoinOption(host)} {host.Protection}"
            )
        );

    /// <summary>Starts a member that has a new, empty disk.</summary>
    public void Rejoin(Host host)
    {
        _ = Page("members.md#replacing-a-dead-node").Says("use `--join` instead of `--members`");
        host.Start(host.Unit.Without("--members").With(JoinOption(host)));
    }

    /// <summary>Changes every unit file, and restarts all nodes at once, which is quicker than one by one.</summary>
    public async Task RestartAllAsync(Func<ShellCommand, ShellCommand> change)
    {
        await Task.WhenAll(_hosts.Select(host => host.StopAsync()));
        Array.ForEach(_hosts, host => host.Start(change(host.Unit)));
        await ReadyAsync(_hosts);
    }

    /// <summary>Adds new machines for whatever is missing of three voters, the learner and the read replica.</summary>
    public async Task CompleteAsync()
    {
        foreach (var zone in Zones.Except(Voters.Select(voter => voter.Zone)).ToList())
        {
            Join(await AddHostAsync(HostRole.Voter, zone));
        }

        foreach (var (role, zone) in new[] { (HostRole.Learner, "a"), (HostRole.Replica, "b") })
        {
            if (!_hosts.Any(host => host.Role == role))
            {
                Join(await AddHostAsync(role, zone));
            }
        }

        await ReadyAsync(_hosts);
    }

    /// <summary>Waits until nodes pass <c>/readyz</c>. It fails at once if one exits, or lets anybody in.</summary>
    public Task ReadyAsync(params IReadOnlyList<Host> hosts) =>
        Task.WhenAll(
            hosts.Select(host =>
                UntilAsync(
                    $"{host} is ready",
                    async () =>
                    {
                        DrillException.ThrowUnless(host.IsUp, $"{host} does not run: {host.Node?.End}");
                        var ready = await Api.GetAsync(host, "/readyz");
                        if (ready.Status == 0 && Listens(host))
                        {
                            await Access.CheckStrangersAsync(host);
                        }

                        return ready.Problem;
                    }
                )
            )
        );

    /// <summary>Waits until any one node may be stopped.</summary>
    public Task RedundantAsync() =>
        UntilAsync(
            "the cluster is redundant",
            async () => (await Api.GetAsync(AnyVoter, "/readyz?redundant=true")).Problem
        );

    /// <summary>Waits until the sharded table has nothing left to move.</summary>
    public Task SettledAsync() =>
        UntilAsync(
            "all partitions have moved",
            async () =>
                await Api.GetAsync(AnyVoter, $"/v1/tables/{Ledger.Sharded}/placement") is var reply
                && reply.IsOk
                && reply.Json.GetProperty("settled").GetBoolean()
                    ? null
                    : reply.ToString()
        );

    /// <summary>Waits until the archive has every write that has been acknowledged in the tables with a leader.</summary>
    public async Task ArchivedAsync()
    {
        var revision = await RevisionAsync();
        await ReportsAsync(
            Learner,
            $"that the archive has revision {revision}",
            status =>
                status.TryGetProperty("backup", out var backup)
                && backup.TryGetProperty("archivedRevision", out var saved)
                && saved.ValueKind == JsonValueKind.Number
                && saved.GetInt64() >= revision
        );
    }

    /// <summary>Waits until a node's <c>/v1/cluster</c> shows something.</summary>
    public Task ReportsAsync(Host host, string what, Func<JsonElement, bool> isShown) =>
        UntilAsync(
            $"{host} reports {what}",
            async () =>
                await Api.GetAsync(host, "/v1/cluster") is not { IsOk: true } reply ? $"{host} does not respond"
                : isShown(reply.Json) ? null
                : reply.Text
        );

    public async Task<long> RevisionAsync() =>
        (await Api.RequireAsync("GET", "/v1/kv?limit=1")).Json.GetProperty("revision").GetInt64();

    public async Task<Host> LeaderAsync()
    {
        Host? leader = null;
        await UntilAsync(
            "a node leads",
            async () =>
                await Api.GetAsync(leader = AnyVoter, "/v1/cluster") is { IsOk: true } reply
                && reply.Json.GetProperty("role").GetString() == "leader"
                    ? null
                    : "none does"
        );
        return leader!;
    }

    /// <summary>Waits until exactly the hosts in service are the members, with their roles and addresses.</summary>
    public Task MembersAsync() =>
        UntilAsync(
            $"the members are {string.Join(", ", _hosts.Select(AsMember))}",
            async () =>
            {
                var reply = await Api.GetAsync(AnyVoter, "/v1/members");
                if (!reply.IsOk || !reply.Json.GetProperty("committed").GetBoolean())
                {
                    return reply.ToString();
                }

                var members = reply
                    .Json.GetProperty("members")
                    .EnumerateArray()
                    .Select(one => $"{one.GetProperty("id")} {one.GetProperty("role")} {one.GetProperty("url")}")
                    .ToHashSet();
                return members.SetEquals(_hosts.Select(AsMember)) ? null : string.Join(", ", members);
            }
        );

    /// <summary>Waits for a condition.</summary>
    /// <param name="goal">The condition, as a sentence.</param>
    /// <param name="findProblem">Returns null once it holds, and otherwise what it found.</param>
    /// <exception cref="DrillException">It did not come true.</exception>
    public async Task UntilAsync(string goal, Func<Task<string?>> findProblem)
    {
        var (began, problem) = (_clock.Elapsed, (string?)null);
        var isReached = await Until.IsAsync(
            _bound,
            async () =>
            {
                await Task.Delay(problem is null ? TimeSpan.Zero : _pace);
                return (problem = await findProblem()) is null;
            }
        );
        DrillException.ThrowUnless(isReached, $"expected that {goal}, but found: {problem}\n{Ends()}");
        if (_clock.Elapsed - began is { TotalSeconds: >= 1 } waited)
        {
            Note(string.Create(CultureInfo.InvariantCulture, $"waited {waited.TotalSeconds:F1} s until {goal}"));
        }
    }

    /// <summary>Runs a procedure, and fails if it has left out a command of its sections.</summary>
    public async Task FollowAsync(Procedure procedure)
    {
        Note($"==== {procedure.Name}");
        _run.Clear();
        await procedure.RunAsync(this);
        foreach (var command in procedure.Sections.SelectMany(name => Page(name).Required))
        {
            DrillException.ThrowUnless(_run.ContainsKey(command.Origin!), $"the drill does not run {command.Origin}");
        }
    }

    /// <summary>Notes that a command is run.</summary>
    public void Record(Host host, ShellCommand command)
    {
        _run[command.Origin ?? ""] = true;
        Note($"{host}$ {command}");
    }

    /// <summary>Adds to the transcript.</summary>
    public void Note(string text)
    {
        lock (_noting)
        {
            File.AppendAllText(
                Path.Combine(Folder, "transcript.txt"),
                string.Create(CultureInfo.InvariantCulture, $"{DateTime.UtcNow:HH:mm:ss.f} {text}\n")
            );
        }
    }

    public void Dispose()
    {
        Api.Dispose();
        Access.Dispose();
    }

    private static bool Listens(Host host) =>
        IPGlobalProperties
            .GetIPGlobalProperties()
            .GetActiveTcpListeners()
            .Any(socket => $"https://{socket}" == host.Url);

    private static string AsMember(Host host) =>
        $"{host.Id} {(host.Role == HostRole.Voter ? "voter" : "learner")} {host.Url}";

    private string Ends() => NodeProcess.Ends(_hosts.Select(host => host.Node).OfType<NodeProcess>());
}
