using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Replicas;

/// <summary>Starts, inspects and ends the read replicas of a run.</summary>
internal static class ReadReplicas
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(3);

    /// <summary>Lets them join all at once.</summary>
    public static Task StartAsync(FaultContext context)
    {
        foreach (var replica in context.Group.Replicas)
        {
            replica.Start();
        }

        return AwaitFreshAsync(context, context.Group.Replicas);
    }

    /// <summary>The replicas of each feeder other than the leader, according to the leader.</summary>
    public static async Task<IReadOnlyList<IGrouping<NodeProcess, NodeProcess>>> ByFeederAsync(FaultContext context)
    {
        if (
            await context.AwaitLeaderAsync() is not { } leader
            || await GetAsync(leader, "/v1/members") is not { Status: 200 } answer
        )
        {
            return [];
        }

        using var json = JsonDocument.Parse(answer.Body);
        return
        [
            .. json
                .RootElement.GetProperty("members")
                .EnumerateArray()
                .Where(member => member.TryGetProperty("fedBy", out var feeder) && feeder.GetString() != leader.Id)
                .GroupBy(member => NodeOf(member.GetProperty("fedBy")), member => NodeOf(member.GetProperty("id"))),
        ];

        NodeProcess NodeOf(JsonElement id) => context.Group.All.Single(node => node.Id == id.GetString());
    }

    /// <summary>Reports a violation unless each replica comes to serve a linearizable read from its own rows.</summary>
    public static async Task AwaitFreshAsync(
        FaultContext context,
        IEnumerable<NodeProcess> replicas,
        Func<Task<bool>>? isExcused = null
    )
    {
        foreach (var replica in replicas)
        {
            async Task<bool> IsFreshAsync() =>
                await GetAsync(replica, "/v1/kv/absent", ("Raft-Fallback", "fail")) is { Status: 404 }
                || (isExcused is not null && await isExcused());

            if (!await Until.IsAsync(_bound, IsFreshAsync))
            {
                context.Violate(
                    new Violation(
                        Promise.NodesRecover,
                        replica.Id,
                        $"a fresh replica within {_bound.TotalSeconds} s",
                        replica.End
                    )
                );
            }
        }
    }

    /// <summary>Checks that they have caught up, and that they stop cleanly.</summary>
    /// <returns>The levels of reads that none of them has served, and that so were not checked.</returns>
    public static async Task<IEnumerable<Consistency>> EndAsync(FaultContext context)
    {
        var replicas = context.Group.Replicas;
        await AwaitFreshAsync(context, replicas);
        using var claim = context.Claim(replicas);
        foreach (var replica in replicas.Where(replica => replica.IsUp))
        {
            if (await replica.StopAsync() != 0)
            {
                context.Violate(new Violation(Promise.NodesRecover, replica.Id, "a clean stop", replica.End));
            }
        }

        var served = context
            .Journal.Records.OfType<Operation>()
            .Where(read => read is { Outcome: Outcome.Ok, Consistency: not null })
            .Where(read => replicas.Any(replica => replica.Id == read.Node))
            .Select(read => read.Consistency!.Value);
        return replicas.Count == 0 ? [] : Enum.GetValues<Consistency>().Except(served);
    }

    private static async Task<HttpAnswer?> GetAsync(NodeProcess node, string target, params (string, string)[] headers)
    {
        try
        {
            using var connection = new HttpConnection(node.Http, _timeLimit);
            return await connection.SendAsync("GET", target, body: null, headers);
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            return null;
        }
    }
}
