namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// The faults of one run, drawn from its seed. At the end it heals only a majority, and requires progress: a node that
/// comes back would hide an election that is stuck.
/// </summary>
/// <param name="cluster">The cluster.</param>
/// <param name="voters">How many of its nodes are voters at the start.</param>
/// <param name="random">The seed's numbers.</param>
/// <param name="bound">Within how many election timeouts progress must come.</param>
internal sealed class Schedule(ISimulatedCluster cluster, int voters, Random random, int bound)
{
    private History History => cluster.History;

    private int[] All => [.. Enumerable.Range(0, voters)];

    private int Majority => (voters / 2) + 1;

    /// <summary>A node that leads, or any node.</summary>
    public int Leader =>
        Shuffled(All).OrderBy(node => cluster[node] is { Leads: true, IsFrozen: false } ? 0 : 1).First();

    /// <summary>Any faults, with automatic failover.</summary>
    public async Task RunFaultsAsync()
    {
        if (voters > 2 && random.Next(2) == 0)
        {
            // The others elect a leader without the node that has the latest term.
            var isFounded = All.All(node => cluster[node].IsWhole);
            Do("isolates", [All.MaxBy(node => cluster[node].Term)], cluster.Network.Isolate);

            // A new cluster needs all its voters.
            await (isFounded ? RequireProgressAsync(All) : cluster.PassAsync(6));
            await HealAsync(All);
            await RequireProgressAsync(All);
        }

        for (var left = random.Next(6); left > 0; left--)
        {
            await cluster.PassAsync(random.NextDouble() * 3);
            await InjectAsync();
        }

        // Nodes that are still catching up can't stand in for a majority.
        var whole = Shuffled(All).Where(node => cluster[node].IsWhole).ToArray();
        var healed = whole.Length < Majority ? All : whole[..Majority];
        if (random.Next(3) == 0)
        {
            Do("kills", [.. All.Except(healed)], cluster.Kill);
        }

        await HealAsync(healed);
        await RequireProgressAsync(All);
    }

    /// <summary>With manual failover, an heir stands still during a hand-over. No operator comes afterwards.</summary>
    public async Task RunHandOversAsync()
    {
        Do("calls", All, node => cluster.Call(node, true));
        await RequireProgressAsync(All);
        Do("ends the call of", All, node => cluster.Call(node, false));
        await cluster.PassAsync(2);
        if (Leader is var leader && cluster[leader].Leads)
        {
            var heir = OtherThan(leader);
            Do($"hands over from {History.NameOf(leader)} to", [heir], node => cluster.HandOver(leader, node));
            await cluster.PassAsync(random.NextDouble() * 0.7);
            Do("freezes", [heir], node => cluster[node].IsFrozen = true);
            await cluster.PassAsync(1 + (random.NextDouble() * 3));
            await HealAsync(All);
            await cluster.PassAsync(2);

            // A leader that lost its majority waits for an operator by right; one that an election deposed does not.
            await RequireProgressAsync(All, unless: () => cluster.History.HasLostQuorum);
        }
    }

    /// <summary>Starts, thaws and connects these nodes, and leaves the rest as it is.</summary>
    public async Task HealAsync(int[] nodes)
    {
        Do("heals", nodes, node => (cluster[node].IsFrozen, cluster[node].IsHung) = (false, false));
        cluster.Network.Heal(nodes);
        foreach (var node in nodes.Where(node => !cluster[node].IsUp))
        {
            await cluster.StartAsync(node, Loss.Nothing);
        }
    }

    /// <summary>A leader must commit something new, and every member that it can talk to must apply that.</summary>
    public async Task RequireProgressAsync(int[] members, Func<bool>? unless = null)
    {
        // Beyond what may be under way from before.
        await cluster.PassAsync(1);
        var goal = History.Committed + 3;
        bool Works(int node) => cluster[node] is { IsUp: true, IsFrozen: false, IsHung: false };
        bool Serves(int leader) =>
            Works(leader)
            && cluster[leader].Leads
            && members
                .Where(node => Works(node) && cluster.Network.Connects(leader, node))
                .All(node => cluster[node].Applied >= goal);

        await RequireAsync(
            () => members.Any(Serves) || unless?.Invoke() == true,
            () =>
                $"no progress to index {goal}, with {string.Join(' ', members.Select(node => cluster[node].Applied))} applied"
        );
    }

    /// <summary>Something must come true within the bound.</summary>
    public async Task RequireAsync(Func<bool> holds, Func<string> otherwise)
    {
        for (var turn = 0; turn < bound * 2 && History.Violation is null; turn++)
        {
            if (holds())
            {
                return;
            }

            await cluster.PassAsync(0.5);
        }

        History.Require(false, $"{otherwise()}, after {bound} election timeouts");
    }

    /// <summary>Does something to nodes, and notes it.</summary>
    public void Do(string what, int[] nodes, Action<int> action)
    {
        History.Note($"* {what} {string.Join(' ', nodes.Select(History.NameOf))}");
        Array.ForEach(nodes, action);
    }

    private async Task InjectAsync()
    {
        var victim = random.Next(2) == 0 ? Leader : random.Next(voters);
        var other = OtherThan(victim);
        switch (random.Next(10))
        {
            case 0:
                Do(
                    $"cuts the way from {History.NameOf(victim)} to",
                    [other],
                    node => cluster.Network.Cut(victim, node)
                );
                break;
            case 1:
                Do("isolates", [victim], cluster.Network.Isolate);
                break;
            case 2:
                Do("freezes", [victim], node => cluster[node].IsFrozen = true);
                break;
            case 3:
                Do("hangs the disk of", [victim], node => cluster[node].IsHung = true);
                break;
            case 4:
                Do("kills", [victim], cluster.Kill);
                break;
            case 5:
                await WipeAsync(victim);
                break;
            case 6:
                Do($"hands over from {History.NameOf(victim)} to", [other], node => cluster.HandOver(victim, node));
                break;
            case 7:
                await WipeBehindLeaderAsync();
                break;
            case 8:
                // The same start for all makes their elections meet.
                Do("isolates", All, cluster.Network.Isolate);
                await cluster.PassAsync(random.NextDouble() * 12);
                break;
            default:
                await HealAsync(Shuffled(All)[random.Next(2)..]);
                break;
        }
    }

    /// <summary>
    /// The leader stands still while the others elect and write. It wakes beside those who lost their disks.
    /// </summary>
    private async Task WipeBehindLeaderAsync()
    {
        await HealAsync(All);
        await cluster.PassAsync(3);
        var old = Leader;
        Do("freezes", [old], node => cluster[node].IsFrozen = true);
        Do("isolates", [old], cluster.Network.Isolate);
        await cluster.PassAsync(2 + (random.NextDouble() * 3));
        var (next, wiped) = (Leader, new List<int>());
        Do("kills", [next], cluster.Kill);
        foreach (var node in Shuffled(All).Except([old, next]))
        {
            if (await WipeAsync(node))
            {
                wiped.Add(node);
            }
        }

        await HealAsync([old, .. wiped]);
    }

    /// <summary>Nothing is promised once half of the voters have forgotten their entries, or never had any.</summary>
    private async Task<bool> WipeAsync(int victim)
    {
        if (All.Count(node => node != victim && cluster[node] is { IsWhole: true, HasEntries: true }) < Majority)
        {
            return false;
        }

        var loss = random.Next(6) switch
        {
            0 => Loss.Entries,
            1 => Loss.Log,
            _ => Loss.Disk,
        };
        Do($"takes the {loss} of", [victim], cluster.Kill);
        await cluster.StartAsync(victim, loss);
        return true;
    }

    private int OtherThan(int node) => (node + random.Next(1, voters)) % voters;

    private int[] Shuffled(int[] nodes)
    {
        random.Shuffle(nodes);
        return nodes;
    }
}
