using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Injects faults. Most overlap, and end by themselves. A run uses only some kinds, so that those meet more often.
/// </summary>
internal sealed class Faults(SimulatedCluster cluster, World world, Clients clients, Operators operators)
{
    /// <summary>False while the cluster settles or a disk is replaced, when no other fault may come.</summary>
    private bool _mayInject;

    private delegate void BriefFault(SimulatedNode node, TimeSpan time);

    /// <summary>Injects faults for some time. The time in which the cluster settles does not count.</summary>
    public async Task RunAsync(TimeSpan time, Focus focus)
    {
        var (brief, lasting) = (DrawBriefFaults(focus), DrawDiskFaults(focus));
        var secondsPerDiskFault = focus is Focus.Members or Focus.Repairs ? 12 : 20;

        // A fault must last for several sweeps to meet them, and others must not hold them up meanwhile.
        var (minMs, maxMs) = focus == Focus.Repairs ? (4000, 20_000) : (200, 12_000);
        var maxPauseMs = focus == Focus.Repairs ? 10_000 : world.Pick<double>([2000, 8000]);
        if (focus == Focus.Moves || (focus != Focus.Repairs && world.Chance(0.3)))
        {
            BriefFault[] aimed = [Lag, .. SomeOf<BriefFault>([Isolate, CutPair, Stall, Kill, Pause, Elect], 0.5)];
            cluster.Moves.OnStep = nodes => world.Start(() => AimAsync(world.Pick(aimed), world.Pick(nodes)));
        }

        while (time > TimeSpan.Zero)
        {
            var pause = world.Between(minMs, maxPauseMs);
            time -= pause;
            cluster.IsQuiet = false;
            _mayInject = true;
            await world.DelayAsync(pause);
            _mayInject = false;
            var node = world.Pick(cluster.Members);
            if (lasting.Length > 0 && world.Chance(pause.TotalSeconds / secondsPerDiskFault))
            {
                await world.Pick(lasting)(node);
            }
            else if (brief.Length > 0)
            {
                Inject(world.Pick(brief), node, world.Between(minMs, maxMs));
            }
        }
    }

    private BriefFault[] DrawBriefFaults(Focus focus)
    {
        BriefFault[] all =
        [
            Isolate,
            Split,
            CutOneWay,
            Block,
            Delay,
            Kill,
            KillAll,
            Stop,
            Pause,
            Stall,
            Lag,
            FillDisk,
            Elect,
            Elect,
        ];

        // Most faults hold up moves, sweeps and changes of the members. These let them go on.
        return focus switch
        {
            Focus.Moves => [.. SomeOf(all, 0.1), Lag, CutPair, CutPair, Block, Stall],
            Focus.Members => [.. SomeOf(all, 0.2), Elect, Elect],
            Focus.Repairs => [.. SomeOf<BriefFault>([Isolate, FillDisk, CutPair], 0.3), Block, Block],
            _ => SomeOf(all, 0.5),
        };
    }

    private Func<SimulatedNode, Task>[] DrawDiskFaults(Focus focus)
    {
        Func<SimulatedNode, Task>[] all = [LoseDiskAsync, LoseDiskAsync, SetBackAsync, SetBackAsync, RecoverAsync];
        return focus switch
        {
            _ when cluster.MinCopies == 1 => [],
            Focus.Moves => SomeOf(all, 0.2),
            Focus.Members => [.. SomeOf(all, 0.5), LoseDiskAsync],

            // A lost disk excuses the loss of a sloppy write, so half of these runs have none.
            Focus.Repairs => world.Chance(0.5) ? [] : [LoseDiskAsync, SetBackAsync, SetBackAsync, SetBackAsync],
            _ => SomeOf(all, 0.5),
        };
    }

    private T[] SomeOf<T>(T[] all, double share) => Array.FindAll(all, _ => world.Chance(share));

    /// <summary>Hits a node of a move at about the moment at which it hears of a step.</summary>
    private async Task AimAsync(BriefFault fault, SimulatedNode node)
    {
        await world.DelayAsync(0.1, 200);
        if (_mayInject && cluster.Members.Contains(node) && world.Chance(0.5))
        {
            Inject(fault, node, world.Between(300, 4000));
        }
    }

    private void Inject(BriefFault fault, SimulatedNode node, TimeSpan time)
    {
        world.Note($"{fault.Method.Name} at {node} until {World.Show(world.Now + time)}");
        fault(node, time);
    }

    private void Isolate(SimulatedNode node, TimeSpan time) => Separate([node], time);

    private void Split(SimulatedNode node, TimeSpan time) =>
        Separate(cluster.Members.FindAll(other => other == node || world.Chance(0.3)), time);

    private void Separate(List<SimulatedNode> side, TimeSpan time)
    {
        foreach (var other in cluster.Members.Except(side))
        {
            side.ForEach(node => Cut(node, other, time, bothWays: true));
        }
    }

    private void CutOneWay(SimulatedNode node, TimeSpan time)
    {
        var isOutgoing = world.Chance(0.5);
        foreach (var other in cluster.Members.Where(other => other != node && world.Chance(0.6)))
        {
            Cut(isOutgoing ? node : other, isOutgoing ? other : node, time, bothWays: false);
        }
    }

    /// <summary>Two nodes miss each other's writes, and both hear the leader.</summary>
    private void CutPair(SimulatedNode node, TimeSpan time)
    {
        var other = world.Pick(cluster.Members);
        if (other != node && other.Process != cluster.Log.Leader && node.Process != cluster.Log.Leader)
        {
            Cut(node, other, time, bothWays: true);
        }
    }

    private void Cut(SimulatedNode from, SimulatedNode to, TimeSpan time, bool bothWays)
    {
        world.Note($"  {from} {(bothWays ? "<->" : "->")} {to} is cut");
        cluster.Network.Cut(from, to, time);
        if (bothWays)
        {
            cluster.Network.Cut(to, from, time);
        }
    }

    /// <summary>The node can deliver nothing, but it responds, so that moves and sweeps go on.</summary>
    private void Block(SimulatedNode node, TimeSpan time) => cluster.Network.Block(node, time);

    private void Delay(SimulatedNode node, TimeSpan time)
    {
        var maxMs = world.Pick<double>([200, 3000, 40_000]);
        cluster.Members.ForEach(other => cluster.Network.Slow(node, other, time, maxMs));
    }

    private void Kill(SimulatedNode node, TimeSpan time)
    {
        node.DownUntil = world.Now + time;
        node.Process?.Kill();
    }

    private void KillAll(SimulatedNode node, TimeSpan time) =>
        cluster.Members.ForEach(member => Kill(member, time * world.Random.NextDouble() / 4));

    private void Stop(SimulatedNode node, TimeSpan time)
    {
        node.DownUntil = world.Now + time;
        if (node.Process is { } process)
        {
            world.Start(process.StopAsync);
        }
    }

    private void Pause(SimulatedNode node, TimeSpan time) => node.Process?.Time.PausedUntil = world.Now + time;

    private void Stall(SimulatedNode node, TimeSpan time) => node.Process?.StallsUntil = world.Now + time;

    private void Lag(SimulatedNode node, TimeSpan time) => node.LagsUntil = world.Now + time;

    private void FillDisk(SimulatedNode node, TimeSpan time) => node.DiskLowUntil = world.Now + time;

    private void Elect(SimulatedNode node, TimeSpan time) => cluster.Log.Elect();

    private async Task SettleAsync()
    {
        await cluster.SettleAsync();
        await clients.AuditAsync();
    }

    /// <summary>Empties the data folder, or only that of the replicas if the log can't spare the node.</summary>
    private async Task LoseDiskAsync(SimulatedNode node)
    {
        if (cluster.LacksDisk)
        {
            await SettleAsync();
        }

        if (!cluster.Members.Contains(node) || !cluster.TryLoseDisk($"{node} loses its disk"))
        {
            return;
        }

        await cluster.TakeDownAsync(node);
        var electors = cluster.Log.Voters.Count(voter => voter != node && voter.RecoversAt is null);
        if (electors >= cluster.Log.Committed.Configuration.Majority && world.Chance(0.7))
        {
            world.Note($"{node} loses its log too");
            node.Empty(keepsCopy: false);
            node.Learn(cluster.Log.Committed);
            node.RecoversAt = world.Now + world.Between(5000, 30_000);
        }
        else if (Directory.Exists(node.CopyFolder))
        {
            Directory.Delete(node.CopyFolder, recursive: true);
        }

        node.DownUntil = world.Now + world.Between(100, 3000);
    }

    /// <summary>Starts a node on an old copy of its folder, or saves such copies if no node has one.</summary>
    private async Task SetBackAsync(SimulatedNode drawn)
    {
        if (!cluster.Members.Exists(member => member.SavedFolder is not null))
        {
            await SaveFolderAsync(drawn);
            await SaveFolderAsync(cluster.Members[^1]);
            return;
        }

        // An old folder counts while its node reaches nobody who remembers a later state. That is a known issue, so
        // all members hear how far the node has written, and stay within reach until it has asked them.
        await SettleAsync();
        await world.DelayAsync(2000, 3000);
        if (cluster.Members.FindLast(member => member.SavedFolder is not null) is not { } node)
        {
            return;
        }

        cluster.TryLoseDisk($"{node} is set back to its saved folder");
        await cluster.TakeDownAsync(node);
        Directory.Delete(node.CopyFolder, recursive: true);
        Directory.Move(node.SavedFolder!, node.CopyFolder);
        node.SavedFolder = null;
        node.WasSetBack = true;
        node.DownUntil = TimeSpan.Zero;
        cluster.IsQuiet = false;
        await world.DelayAsync(2000, 3000);
    }

    private async Task SaveFolderAsync(SimulatedNode node)
    {
        if (node.SavedFolder is null && Directory.Exists(node.CopyFolder))
        {
            world.Note($"{node} is killed, and its folder is saved");
            await cluster.TakeDownAsync(node);
            node.SavedFolder = $"{node.Data}-{world.Now.Ticks}";
            FolderCopy.Make(node.CopyFolder, node.SavedFolder);
            node.DownUntil = TimeSpan.Zero;
        }
    }

    /// <summary>
    /// Recovers a voter whose log lacks the newest table, and follows docs/replicate/placement.md. The next table
    /// gets the revision of the lost one. The replicas are equal before, so the other tables must lose nothing.
    /// </summary>
    private async Task RecoverAsync(SimulatedNode drawn)
    {
        await SettleAsync();
        var (log, members) = (cluster.Log, cluster.Members);
        var survivor = log.Voters.First(voter => voter != log.Leader!.Host);
        survivor.LagsUntil = TimeSpan.MaxValue;
        var lost = new SimulatedTable("lost", Promise.Majority, keepsVersions: false, cluster.MaxSkew);
        await cluster.CreateAsync(log.Leader!, lost);
        await Task.WhenAll(lost.Rows.Select(row => clients.WriteAsync(lost, row, "\"lost\"")));

        world.Note($"{survivor} is recovered");
        await Task.WhenAll(members.Select(cluster.TakeDownAsync));
        log.Recover(survivor);
        cluster.HasFoldersOfFormerHistory = true;
        survivor.LagsUntil = survivor.DownUntil = TimeSpan.Zero;
        survivor.Process = new NodeProcess(cluster, survivor);
        var next = new SimulatedTable(
            $"t{cluster.Tables.Count}",
            Promise.Majority,
            keepsVersions: false,
            cluster.MaxSkew
        );
        await cluster.CreateAsync(survivor.Process, next);
        cluster.Tables.Add(next);
        members.ForEach(node => node.SavedFolder = null);
        foreach (var node in members.Where(node => node != survivor))
        {
            node.Empty(keepsCopy: true);
            node.WasSetBack = true;
            await InsistAsync($"{node} can't join", () => operators.AddAsync(node));
        }

        foreach (var node in members.Where(node => node != survivor).Take(2))
        {
            var promotion = new MemberChange.Alter(node.Name) { Role = MemberRole.Voter };
            await InsistAsync($"{node} gets no vote", () => log.ChangeAsync(promotion));
        }

        // The moves must not be resumed before the leader has heard all disks.
        await world.DelayAsync(3000, 4000);
        await SettleAsync();
    }

    private async Task InsistAsync(string failure, Func<Task<bool>> attempt)
    {
        for (var tries = 1; !await attempt(); tries++)
        {
            world.Require(tries < 200, $"{failure} after the recovery");
            await world.DelayAsync(100, 300);
        }
    }
}
