using System.Diagnostics;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// Voters die in a cluster that replaces them. After the voters come a learner with manual promotion and two spares.
/// This class also plays the leaderless tables, which can delay the second half of a replacement.
/// </summary>
internal sealed class ReplacementSchedule(CoreCluster cluster, Schedule schedule, int voters, Random random)
    : IReplicaMembership
{
    public const int Kinds = 6;

    /// <summary>The election timeouts for which a voter must be unreachable.</summary>
    public const int Limit = 10;

    private readonly int _victim = random.Next(voters);
    private volatile bool _delaysLeaving;
    private volatile bool _hasLastCopy;

    public bool HasTables => true;

    private int[] All => [.. Enumerable.Range(0, cluster.Network.Nodes)];

    private int[] Spares => All[^2..];

    private ClusterConfiguration Members =>
        All.Select(node => cluster.Find(node)!)
            .Where(node => node.IsUp)
            .Select(node => node.Core.Callers.Committed)
            .MaxBy(known => known.Index)!
            .Configuration;

    private int[] Voters => [.. Members.Voters.Select(voter => History.NumberOf(voter.Id))];

    public async Task RunAsync(int kind)
    {
        Func<Task>[] stories =
        [
            TwoDieAsync,
            SparesLagAsync,
            LeaderChangesAsync,
            LastCopyDiesAsync,
            VictimReturnsAsync,
            SuccessorDiesAsync,
        ];
        foreach (var node in Enumerable.Reverse(All))
        {
            await StartAsync(node);
            cluster.Find(node)!.IsApplyHeld = stories[kind] == SparesLagAsync && Spares.Contains(node);
        }

        await schedule.RequireProgressAsync(Voters);
        await stories[kind]();
        await schedule.RequireProgressAsync(Voters);
    }

    public string? TableThatNeeds(string node, IReadOnlyList<string> unreachable) => _hasLastCopy ? "t" : null;

    public ValueTask<string?> PrepareVoteChangeAsync(string node, bool isAlive, CancellationToken cancellation) =>
        new(_delaysLeaving && History.NumberOf(node) == _victim ? "the replicas are being compared" : null);

    public ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation) => default;

    public ValueTask<RemovalWait?> PrepareLeavingAsync(string node, bool isAlive, CancellationToken cancellation) =>
        default;

    public Task<WeightRestoration> CancelLeavingAsync(string node, bool isAlive, CancellationToken cancellation) =>
        Task.FromResult(WeightRestoration.NotRecorded);

    public bool IsLeaving(string node) => false;

    private async Task TwoDieAsync()
    {
        int[] dead = [_victim, (_victim + 1) % voters];
        schedule.Do("kills", dead, cluster.Kill);
        await RequireAsync("both are replaced", () => Voters.Length == voters && !dead.Any(IsMember));
    }

    private async Task SparesLagAsync()
    {
        schedule.Do("kills", [_victim], cluster.Kill);
        await cluster.PassAsync(Limit * 2);
        cluster.History.Require(
            Voters.SequenceEqual(All.Take(voters)),
            $"no spare was ready, yet the members are {Members}"
        );
        schedule.Do("quickens", Spares, node => cluster.Find(node)!.IsApplyHeld = false);
        await RequireAsync("it is replaced", () => Voters.Length == voters && !IsMember(_victim));
    }

    private async Task LeaderChangesAsync()
    {
        await ReplaceHalfwayAsync();
        var leader = schedule.Leader;
        schedule.Do("restarts", [leader], cluster.Kill);
        await StartAsync(leader);
        _delaysLeaving = false;
        await RequireAsync("the next leader finishes", () => Voters.Length == voters && !IsMember(_victim));
    }

    private async Task LastCopyDiesAsync()
    {
        _hasLastCopy = true;
        schedule.Do("isolates", [_victim], cluster.Network.Isolate);
        await RequireAsync("it loses its vote", () => !Voters.Contains(_victim));
        await cluster.PassAsync(4);
        cluster.History.Require(IsMember(_victim), "the last copy of a row was given up");
        await schedule.HealAsync(All);
        await schedule.RequireProgressAsync(All);
    }

    private async Task VictimReturnsAsync()
    {
        await ReplaceHalfwayAsync();
        await StartAsync(_victim);
        await schedule.RequireProgressAsync(All);
        _delaysLeaving = false;
        await RequireAsync("it becomes a spare", () => IsMember(_victim) && !Voters.Contains(_victim));
    }

    private async Task SuccessorDiesAsync()
    {
        await ReplaceHalfwayAsync();
        await StartAsync(_victim);
        schedule.Do("kills", [Voters[^1]], cluster.Kill);
        await RequireAsync("the returned voter stays", () => Voters.SequenceEqual(All.Take(voters)));
        cluster.History.Require(!Members.Voters.Any(voter => voter.IsOutgoing), "a voter is still outgoing");
    }

    private async Task ReplaceHalfwayAsync()
    {
        var sinceContact = Stopwatch.StartNew();
        await schedule.RequireProgressAsync(All);
        _delaysLeaving = true;
        schedule.Do("kills", [_victim], cluster.Kill);
        await RequireAsync("a spare is promoted", () => Voters.Length > voters);
        cluster.History.Require(sinceContact.Elapsed >= cluster.ElectionTimeout * Limit, "a spare was promoted early");
    }

    private async Task StartAsync(int node)
    {
        await cluster.StartAsync(node, Loss.Nothing);
        cluster.Find(node)!.Core.Membership.Replicas = this;
    }

    private bool IsMember(int node) => Members.Find(History.NameOf(node)) is not null;

    private Task RequireAsync(string goal, Func<bool> isReached) =>
        schedule.RequireAsync(
            () =>
            {
                cluster.History.Require(Voters.Length - voters is 0 or 1, $"{voters} voters have become {Members}");
                cluster.History.Require(!Voters.Contains(voters), "a learner with manual promotion got a vote");
                return isReached();
            },
            () => $"not so that {goal}: the members are {Members}"
        );
}
