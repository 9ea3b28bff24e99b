using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>Changes the members, their weights and the tables' <c>n</c>, whatever faults there are.</summary>
internal sealed class Operators(SimulatedCluster cluster, World world)
{
    /// <summary>Makes one change after the other, for ever.</summary>
    public Task RunAsync(Focus focus) =>
        focus switch
        {
            Focus.Moves => RunAsync([WeighAsync, WeighAsync, SetCopiesAsync], maxPauseMs: 2000),
            Focus.Members => RunAsync([JoinAsync, ChangeVoteAsync, ChangeVoteAsync, RemoveAsync], maxPauseMs: 1500),
            Focus.Repairs => RunAsync([WeighAsync, PauseMovesAsync], maxPauseMs: 20_000),
            _ => RunAsync(
                [JoinAsync, ChangeVoteAsync, ChangeVoteAsync, RemoveAsync, WeighAsync, SetCopiesAsync, PauseMovesAsync],
                maxPauseMs: world.Pick<double>([3000, 20_000])
            ),
        };

    /// <summary>Adds a new machine as a learner, if there is room for one.</summary>
    public async Task JoinAsync()
    {
        if (cluster.Members.Count < SimulatedCluster.MaxMembers && cluster.Log.ReadyLeader is not null)
        {
            var node = cluster.AddMachine();
            await RepeatAsync($"add {node}", () => AddAsync(node));
        }
    }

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

    private Task ChangeVoteAsync()
    {
        // Most changes lead to few voters, where the loss of one matters most.
        var voters = cluster.Log.Voters.ToList();
        var node = world.Pick(voters.Count > 2 && world.Chance(0.5) ? voters : cluster.Members);
        var role = voters.Contains(node) ? MemberRole.Learner : MemberRole.Voter;
        var change = new MemberChange.Alter(node.Name) { Role = role };
        return role == MemberRole.Voter || LeavesTwoVoters(node)
            ? RepeatAsync($"make {node} a {role}", () => cluster.Log.ChangeAsync(change))
            : Task.CompletedTask;
    }

    private Task RemoveAsync()
    {
        var node = world.Pick(cluster.Members);
        MemberChange Removal() => new MemberChange.Remove(node.Name) { IsDead = cluster.Log.SeemsDead(node) };
        return LeavesTwoVoters(node) && LeavesTwoWeights(node)
            ? RepeatAsync($"remove {node}", () => cluster.Log.ChangeAsync(Removal()))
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

    /// <summary>Pauses the moves, or resumes them. Meanwhile a layout may name a lost disk for long.</summary>
    private async Task PauseMovesAsync()
    {
        if (cluster.Log.ReadyLeader is { } leader && leader.Node.Tables.Placed.Count > 0)
        {
            var isPaused = !leader.Node.Placement.Settings.IsPaused;
            world.Note($"an operator {(isPaused ? "pauses" : "resumes")} the moves");
            await leader.ServeAsync(token => leader.Node.Placement.PauseAsync(isPaused, token));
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
        var deadline = world.Now + world.Between(1000, 20_000);
        while (!await attempt() && world.Now < deadline && !cluster.IsQuiet)
        {
            await world.DelayAsync(20, 300);
        }
    }
}
