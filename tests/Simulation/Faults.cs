using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Injects faults. Most overlap, and end by themselves. A run uses only some kinds, so that those meet more often.
/// </summary>
internal sealed class Faults(SimulatedCluster cluster, World world, Clients clients, Operators operators)
{
    /// <summary>Injects faults for some time. The time in which the cluster settles does not count.</summary>
    /// <param name="time">The time.</param>
    /// <param name="letsMovesGoOn">Whether to prefer faults that hold no move up.</param>
    public async Task RunAsync(TimeSpan time, bool letsMovesGoOn)
    {
        Action<SimulatedNode, TimeSpan>[] all =
        [
            Isolate,
            Split,
            CutOneWay,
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
        var brief = Array.FindAll(all, _ => world.Chance(letsMovesGoOn ? 0.15 : 0.5));
        brief = letsMovesGoOn ? [.. brief, Lag, Lag, CutPair, CutPair, Stall] : brief;
        Func<SimulatedNode, Task>[] ofDisks = [LoseDiskAsync, LoseDiskAsync, SetBackAsync, SetBackAsync, RecoverAsync];
        var lasting = Array.FindAll(ofDisks, _ => cluster.MinCopies > 1 && world.Chance(0.5));
        var maxPauseMs = world.Pick<double>([2000, 8000]);
        while (time > TimeSpan.Zero)
        {
            var pause = world.Between(200, maxPauseMs);
            time -= pause;
            cluster.IsQuiet = false;
            await world.DelayAsync(pause);
            var node = world.Pick(cluster.Members);
            if (lasting.Length > 0 && world.Chance(pause.TotalSeconds / 20))
            {
                await world.Pick(lasting)(node);
            }
            else if (brief.Length > 0)
            {
                var (fault, lasts) = (world.Pick(brief), world.Between(200, 12_000));
                world.Note($"{fault.Method.Name} at {node} until {World.Show(world.Now + lasts)}");
                fault(node, lasts);
            }
        }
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
        if (!cluster.TryLoseDisk($"{node} loses its disk"))
        {
            await SettleAsync();
            return;
        }

        await cluster.TakeDownAsync(node);
        var electors = cluster.Log.Voters.Count(voter => voter != node && voter.RecoversAt is null);
        if (electors >= cluster.Log.Committed.Configuration.Majority && world.Chance(0.7))
        {
            world.Note($"{node} loses its log too");
            node.Empty(keepsCopy: false);
            node.Learn(cluster.Log.Committed);
            node.RecoversAt = world.Now + world.Between(2000, 30_000);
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
