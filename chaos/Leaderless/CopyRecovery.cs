using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// After the run, recovers one node, and lets the others join with their folders of the tables without a leader. The
/// last one joins only after more rows were deleted. No row may be lost, and no deleted one may return.
/// </summary>
internal sealed class CopyRecovery(FaultContext context, Random chance) : IAsyncDisposable
{
    private const int MaxRows = 200;
    private const string Rows = $"/v1/tables/{Workload.Deleted}/rows";

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    /// <summary>Long enough for several sweeps.</summary>
    private static readonly TimeSpan _forgotten = TimeSpan.FromSeconds(6);

    private readonly List<NodeProcess> _started = [];

    /// <summary>
    /// Runs the recovery, after a run that has rolled such tables back. All nodes must have converged and stopped.
    /// </summary>
    /// <exception cref="HarnessException">The recovered cluster does not respond as expected.</exception>
    public async Task RunAsync()
    {
        var audited = context
            .Journal.Records.OfType<Operation>()
            .Where(read => read is { Workload: Workload.Deleted, Quorum: CopyClient.FromAll, Outcome: Outcome.Ok })
            .GroupBy(read => read.Key, (_, reads) => reads.Last())
            .OrderBy(read => read.Result is null ? chance.Next() : -1)
            .Take(MaxRows)
            .ToDictionary(read => read.Key, read => read.Result);
        if (
            audited.Count == 0
            || context.Nodes.Count < 3
            || context.Rotten is not null
            || context.Nodes.Any(node => node.IsUp)
            || !context.Journal.Records.Any(record => record is FaultRecord { Fault: "old-copy" or "old-disk" })
        )
        {
            return;
        }

        var order = context.Nodes.OrderBy(_ => chance.Next()).ToList();
        var first = await RecoverAsync(order[0]);
        foreach (var node in order[1..^1])
        {
            await JoinAsync(node, first);
        }

        await SendAsync(first, "PUT", "/v1/placement", """{"paused":false}""");
        foreach (var key in audited.Where(row => row.Value is not null).Select(row => row.Key).Take(10).ToList())
        {
            await SendAsync(first, "DELETE", $"{Rows}/{key}");
            audited[key] = null;
        }

        await Task.Delay(_forgotten, CancellationToken.None);
        await JoinAsync(order[^1], first);
        await Task.Delay(_forgotten, CancellationToken.None);
        foreach (var (key, expected) in audited)
        {
            if (await SendAsync(first, "GET", $"{Rows}/{key}?r=all") is var found && found != expected)
            {
                context.Violate(
                    new Violation(
                        expected is null ? Promise.NothingComesBack : Promise.NothingAcknowledgedIsLost,
                        key,
                        $"{expected ?? "no row"} after a recovery",
                        found ?? "no row"
                    )
                );
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (var node in _started)
        {
            await node.DisposeAsync();
        }
    }

    /// <returns>The body; null for 404.</returns>
    private async Task<string?> SendAsync(NodeProcess node, string method, string target, string? body = null)
    {
        var answer =
            await Until.HasAsync(
                _bound,
                async () =>
                {
                    StartEnded();
                    return await PlacementCalls.SendAsync(node, method, target, body) is { Status: 200 or 404 } done
                        ? done
                        : null;
                },
                CancellationToken.None
            ) ?? throw new HarnessException($"a recovered cluster does not answer {method} {target}: {node.End}");
        return answer.Status == 200 ? answer.Text : null;
    }

    /// <summary>A node ends once if its folder is beyond the horizon of deletes.</summary>
    private void StartEnded() =>
        _started.FindAll(node => node.ExitCode == FailStops.Corrupt).ForEach(node => node.Start());

    private async Task<NodeProcess> RecoverAsync(NodeProcess survivor)
    {
        var data = DataOf(survivor);
        await Tool.RunAsync("cp", "-a", context.Group.DataOf(survivor), data);
        await Tool.RunAsync(
            context.Program.Command[0],
            [.. context.Program.Command.Skip(1), "recover", "--data", data, "--i-accept-data-loss"]
        );
        return await StartAsync(survivor.Id, data, []);
    }

    private async Task JoinAsync(NodeProcess former, NodeProcess first)
    {
        var data = Directory.CreateDirectory(DataOf(former)).FullName;
        await Tool.RunAsync("chown", "--reference", context.Group.DataOf(former), data);
        await Tool.RunAsync("cp", "-a", Path.Combine(context.Group.DataOf(former), "leaderless"), data);
        await StartAsync(former.Id, data, ["--join", first.Http.GetLeftPart(UriPartial.Authority)]);
    }

    private async Task<NodeProcess> StartAsync(string id, string data, string[] more)
    {
        var place = MemberAddress.Make(1)[0];
        string[] arguments =
        [
            "--data",
            data,
            "--node",
            id,
            "--http",
            place.Url.GetLeftPart(UriPartial.Authority),
            "--peer",
            place.Peer,
            "--compare-every",
            "1s",
            "--exit-with-parent",
            // The recovered cluster runs on loopback, without the tokens that protect a soak test's data.
            "--insecure",
            .. more,
        ];
        var node = new NodeProcess(
            context.Program,
            id,
            place.Url,
            arguments,
            new Dictionary<string, string>(),
            $"{data}.out"
        );
        _started.Add(node);
        node.Start();
        await SendAsync(node, "GET", "/readyz");
        return node;
    }

    private string DataOf(NodeProcess node) => Path.Combine(context.Folder, $"rejoined-{node.Id}");
}
