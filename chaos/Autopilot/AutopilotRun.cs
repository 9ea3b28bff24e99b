using System.Collections.Concurrent;
using System.CommandLine;
using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;

namespace RaftCluster.Chaos.Autopilot;

/// <summary>Replaces the voters' machines under load, and never sends a request that changes the members.</summary>
internal sealed class AutopilotRun(JudgedRun run, CancellationToken stop)
{
    private const int Replacements = 20;

    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _requestLimit = TimeSpan.FromSeconds(10);
    private static readonly Dictionary<string, string> _tables = new()
    {
        ["led"] = "{}",
        ["leaderless"] = """{"leaderless":{}}""",
        ["sharded"] = """{"leaderless":{"n":3,"partitions":8}}""",
    };

    private readonly Random _chance = new(run.Options.Seed);
    private readonly ConcurrentQueue<(string Path, string Row)> _acknowledged = [];
    private readonly List<Violation> _broken = [];
    private volatile NodeProcess[] _nodes = [];

    public static Command CreateCommand() =>
        new JudgedCommand("autopilot", [], static (run, stop) => new AutopilotRun(run, stop).RunAsync())
        {
            DefaultFaults = "none",
            HasFixedFaults = true,
        }.Create($"Replaces voters' machines {Replacements} times under load, with TLS and tokens.");

    private async Task<IReadOnlyList<Violation>> RunAsync()
    {
        if (run.Options.Nodes == 1)
        {
            throw new HarnessException("a single node can't be replaced");
        }

        await using var fleet = new Fleet(NodeProgram.Find(run.Options.Program), run.Options.Folder);
        HttpConnection.Token.Value = fleet.Credentials.Token;
        HttpConnection.Authority.Value = fleet.Credentials.Authority;
        var founders = Enumerable.Range(1, run.Options.Nodes).Select(at => Fleet.NewAddress($"n{at}")).ToList();
        _nodes = [.. founders.Select(at => fleet.Start(at, "--members", string.Join(',', founders)))];
        await RequireAsync("the cluster starts", IsSettledAsync);
        foreach (var (table, definition) in _tables)
        {
            using var connection = new HttpConnection(_nodes[0].Http, _requestLimit);
            await RequireAsync(
                $"the table {table} is created",
                async () => await TryAsync(connection, "PUT", $"/v1/tables/{table}", definition) is { Status: < 300 }
            );
        }

        using var end = new CancellationTokenSource();
        var load = Task.WhenAll(_tables.Keys.Select(table => WriteAsync(table, end.Token)));
        try
        {
            for (var round = 0; round < Replacements && _broken.Count == 0; round++)
            {
                await ReplaceAsync(fleet, round);
            }
        }
        finally
        {
            await end.CancelAsync();
            await load;
        }

        await CheckRowsAsync();
        return _broken;
    }

    private async Task ReplaceAsync(Fleet fleet, int round)
    {
        var leader = (await NodeView.OfAsync(_nodes[0]))?.Leader;
        var victim =
            Array.Find(_nodes, node => round % 3 == 0 && node.Id == leader) ?? _nodes[_chance.Next(_nodes.Length)];
        var (old, fresh) = (fleet.AddressOf(victim), Fleet.NewAddress($"n{_nodes.Length + round + 1}"));
        var (next, kind) = (round % 4) switch
        {
            1 => (fresh with { Id = old.Id }, "its name"),
            2 => (old with { Id = fresh.Id }, "its address"),
            _ => (fresh, "a new name and address"),
        };
        victim.Kill();
        await victim.GoneAsync();
        var survivors = _nodes.Except([victim]).ToList();
        _nodes =
        [
            .. survivors,
            fleet.Start(next, "--join", string.Join(',', survivors.Prepend(victim).Select(node => node.Http))),
        ];
        if (round % 4 == 3)
        {
            await RequireAsync(
                $"{next.Id} gets a vote",
                async () => (await MembersAsync()).Contains(AsVoter(_nodes[^1]))
            );
            var busy = (await NodeView.OfAsync(_nodes[0]))?.Leader;
            var crashed = survivors.Find(node => node.Id == busy) ?? survivors[0];
            crashed.Kill();
            await crashed.GoneAsync();
            crashed.Start();
            kind += $", while {crashed.Id} crashes";
        }

        await RequireAsync($"{next.Id} replaces {old.Id}", IsSettledAsync);
        if (round % 4 < 2)
        {
            victim.Start();
            await RequireAsync($"the replaced {old.Id} exits", () => Task.FromResult(!victim.IsUp));
            kind += $"; the old machine returns, and exits with {victim.ExitCode}";
        }

        var before = _acknowledged.Count;
        await RequireAsync(
            "all tables accept writes",
            () =>
                Task.FromResult(
                    _acknowledged.Skip(before).DistinctBy(write => write.Path.Split('/')[3]).Count() == _tables.Count
                )
        );
        run.Console.WriteLine(
            $"  {round + 1}: {(old.Id == leader ? "the leader " : "")}{old.Id} by a machine with {kind}"
        );
    }

    private static string AsVoter(NodeProcess node) => $"{node.Id} voter {node.Http.GetLeftPart(UriPartial.Authority)}";

    private async Task<HashSet<string>> MembersAsync()
    {
        using var connection = new HttpConnection(_nodes[0].Http, _requestLimit);
        return
            await TryAsync(connection, "GET", "/v1/members") is { Status: 200 } list
            && JsonElement.Parse(list.Body) is var json
            && json.GetProperty("committed").GetBoolean()
            ?
            [
                .. json.GetProperty("members")
                    .EnumerateArray()
                    .Select(one => $"{one.GetProperty("id")} {one.GetProperty("role")} {one.GetProperty("url")}"),
            ]
            : [];
    }

    /// <summary>Whether exactly the running nodes are members, and all vote, are ready and have their partitions.</summary>
    private async Task<bool> IsSettledAsync()
    {
        // Each probe costs a TLS handshake.
        await Task.Delay(TimeSpan.FromMilliseconds(300), stop);
        var isSettled = (await MembersAsync()).SetEquals(_nodes.Select(AsVoter));
        foreach (var node in _nodes)
        {
            using var connection = new HttpConnection(node.Http, _requestLimit);
            isSettled =
                isSettled
                && await TryAsync(connection, "GET", "/readyz") is { Status: 200 }
                && await IsPlacedAsync(connection);
        }

        return isSettled;
    }

    private static async Task<bool> IsPlacedAsync(HttpConnection connection) =>
        await TryAsync(connection, "GET", "/v1/tables/sharded/placement") is { } answer
        && (
            answer.Status == 404
            || (answer.Status == 200 && JsonElement.Parse(answer.Body).GetProperty("settled").GetBoolean())
        );

    private async Task WriteAsync(string table, CancellationToken end)
    {
        for (var (turn, number) = (0, 0); !end.IsCancellationRequested; turn++)
        {
            using var connection = new HttpConnection(_nodes[turn % _nodes.Length].Http, _requestLimit);
            do
            {
                await Until.PassedAsync(TimeSpan.FromMilliseconds(40), end);
                var (path, row) = ($"/v1/tables/{table}/rows/k{++number}", $$"""{"n":{{number}}}""");
                if (await TryAsync(connection, "PUT", path, row) is not { Status: 200 or 201 })
                {
                    break;
                }

                _acknowledged.Enqueue((path, row));
            } while (number % 50 != 0);
        }
    }

    private async Task CheckRowsAsync()
    {
        run.Console.WriteLine($"  reads {_acknowledged.Count} acknowledged writes");
        using var connection = new HttpConnection(_nodes[^1].Http, _requestLimit);
        foreach (var (path, row) in _acknowledged)
        {
            HttpAnswer? read = null;
            await RequireAsync(
                $"{path} is readable",
                async () => (read = await TryAsync(connection, "GET", path)) is { Status: 200 or 404 }
            );
            if (_broken.Count == 0 && read!.Text != row)
            {
                _broken.Add(new(Promise.NothingAcknowledgedIsLost, path, row, read.Text));
            }
        }

        if (
            _broken.Count == 0
            && await Agreement.AwaitAsync(_nodes, _bound, _requestLimit, stop) is { Agreed: null } different
        )
        {
            _broken.Add(new(Promise.NodesAreEqual, "all nodes", "one state", string.Join("; ", different.Views)));
        }
    }

    /// <summary>Waits for a condition, unless the run has failed already.</summary>
    private async Task RequireAsync(string goal, Func<Task<bool>> isReached)
    {
        if (
            _broken.Count == 0
            && await Until.HasAsync(_bound, async () => await isReached() ? goal : null, stop) is null
        )
        {
            var found = $"{string.Join(", ", await MembersAsync())}; {NodeProcess.Ends(_nodes)}";
            _broken.Add(new(Promise.NodesRecover, "the cluster", $"that {goal}", found));
        }
    }

    private static async Task<HttpAnswer?> TryAsync(
        HttpConnection to,
        string method,
        string target,
        string? json = null
    )
    {
        try
        {
            return await to.SendAsync(method, target, json, json is null ? [] : [("Content-Type", "application/json")]);
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            return null;
        }
    }
}
