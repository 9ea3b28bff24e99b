using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>Changes the members, their weights and the tables' <c>n</c>, whatever faults there are.</summary>
internal sealed class Operators(SimulatedCluster cluster, World world)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(15);

    /// <summary>Makes one change after the other, for ever.</summary>
    public Task RunAsync() =>
        RunAsync(
            [JoinAsync, ChangeVoteAsync, ChangeVoteAsync, RemoveAsync, WeighAsync, SetCopiesAsync],
            maxPauseMs: world.Pick<double>([3000, 20_000])
        );

    /// <summary>The same with changes that move partitions at once, so that many faults meet a move.</summary>
    public Task MoveOftenAsync() => RunAsync([WeighAsync, WeighAsync, WeighAsync, SetCopiesAsync], maxPauseMs: 2000);

    /// <summary>Asks once to add a node with an empty log, and has it start if that is done.</summary>
    public async Task<bool> AddAsync(SimulatedNode node)
    {
        node.RecoversAt = world.Now;
        if (!await cluster.Log.ChangeAsync(new MemberChange.Add(node.Member, Promotion.Manual)))
        {
            return false;
        }

        node.Learn(cluster.Log.Committed);
        node.DownUntil = TimeSpan.Zero;
        return true;
    }

    private async Task RunAsync(Func<Task>[] changes, double maxPauseMs)
    {
        while (true)
        {
            await world.DelayAsync(500, maxPauseMs);
            await cluster.RequestAsync(world.Pick(changes));
        }
    }

    private async Task JoinAsync()
    {
        if (cluster.Members.Count < SimulatedCluster.MaxMembers && cluster.Log.ReadyLeader is not null)
        {
            var node = cluster.AddMachine();
            await RepeatAsync($"add {node}", () => AddAsync(node));
        }
    }

    private Task ChangeVoteAsync()
    {
        var node = world.Pick(cluster.Members);
        var role = cluster.Log.Voters.Contains(node) ? MemberRole.Learner : MemberRole.Voter;
        var change = new MemberChange.Alter(node.Name) { Role = role };
        return role == MemberRole.Voter || LeavesTwoVoters(node)
            ? RepeatAsync($"make {node} a {role}", () => cluster.Log.ChangeAsync(change))
            : Task.CompletedTask;
    }

    private Task RemoveAsync()
    {
        var node = world.Pick(cluster.Members);
        return LeavesTwoVoters(node) && LeavesTwoWeights(node)
            ? RepeatAsync($"remove {node}", () => cluster.Log.ChangeAsync(new MemberChange.Remove(node.Name)))
            : Task.CompletedTask;
    }

    private async Task WeighAsync()
    {
        var (node, weight) = (world.Pick(cluster.Members), world.Pick<int>([0, 0, 100, 400]));
        if (
            cluster.Log.ReadyLeader is { } leader
            && (weight > 0 || LeavesTwoWeights(node))
            && leader.Node.Tables.Placed.Count > 0
            && leader.Node.Placement.RejectWeight(node.Name, weight) is null
        )
        {
            world.Note($"an operator gives {node} the weight {weight}");
            await leader.ServeAsync(token => leader.Node.Placement.SetAsync(node.Name, zone: null, weight, token));
        }
    }

    private Task SetCopiesAsync()
    {
        if (world.Pick(cluster.Tables) is { Copies: > 0 } table && cluster.Log.ReadyLeader is { } leader)
        {
            var wanted = world.Random.Next(cluster.MinCopies, 5);
            table.Copies = Math.Max(cluster.MinCopies, Math.Min(wanted, leader.Node.Placement.MembersWithWeight));
            world.Note($"an operator changes {table}");
            cluster.Log.Commit(leader.Host, EntryCodec.EncodeTransaction(Transaction.Of(table.Definition())));
        }

        return Task.CompletedTask;
    }

    /// <summary>With two replicas of each row, one disk may be lost.</summary>
    private bool LeavesTwoVoters(SimulatedNode without) => cluster.Log.Voters.Count(voter => voter != without) >= 2;

    private bool LeavesTwoWeights(SimulatedNode without) =>
        cluster.Log.ReadyLeader is { } leader
        && cluster.Members.Count(node =>
            node != without && leader.Node.Placement.Settings.CandidateOf(node.Name).Weight > 0
        ) >= 2;

    private async Task RepeatAsync(string what, Func<Task<bool>> attempt)
    {
        world.Note($"an operator asks to {what}");
        var deadline = world.Now + _timeout;
        while (!await attempt() && world.Now < deadline && !cluster.IsQuiet)
        {
            await world.DelayAsync(20, 300);
        }
    }
}
