using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Removes the tombstones of deleted and expired rows, without letting an old version return. It takes two passes. The
/// first sends a tombstone to every member, marks it, and then starts a new generation. The second makes all members
/// reject records that were read before that generation, and removes the tombstone if it is unchanged. So no older
/// version is left on a disk or in flight, however long it was delayed. An absent member delays all this. Each voter
/// sweeps a share of the keys. A placed partition is swept by its first owner, and only its owners get the tombstone;
/// the other members must confirm that they have had no hinted row of it since that generation started.
/// </summary>
internal sealed class TombstoneSweep(CopyParts parts, CopyServer server)
{
    /// <summary>
    /// The maximum number of tombstones that a pass marks. Each takes eight bytes, and those of two passes are in
    /// memory.
    /// </summary>
    private static readonly long _mostMarks = MemoryPlan.OfProcess.SweepMarks;

    private List<ulong> _marks = [];
    private long _markedIn;
    private long _kept;

    /// <summary>How many tombstones the last pass left in this replica.</summary>
    public long Kept => Volatile.Read(ref _kept);

    /// <summary>Makes one pass over all tables. Only one may run at a time.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var all = parts.Gossip.Holders;
        var tables = all.Own < 0 ? parts.Tables.Placed : parts.Tables.Leaderless;
        if (tables.Count == 0)
        {
            return;
        }

        Invariant.Holds(_markedIn <= parts.Gossip.Facts.Generation, "only a generation that has begun is required");
        // From now on, reject records that were read before the last pass marked its tombstones.
        parts.Gossip.Raise(parts.Gossip.Facts with { LeastGeneration = _markedIn });
        var first = tables.First().Created;
        // Removing tombstones needs every member to respond. Freeing the values of expired rows needs only a majority.
        var now = AwaitsFormerDisks() ? null : await PingAsync(all, first, stop).ConfigureAwait(false);
        var agreed = now ?? await TimeOfMajorityAsync(all, first, stop).ConfigureAwait(false);
        var marks = new List<ulong>();
var kept = 0L;
        foreach (var (table, partition) in tables.SelectMany(Partitions.Of, (table, partition) => (table, partition)))
        {
            var copy = await parts.Own.OpenAsync(table.Created).ConfigureAwait(false);
var holders = parts.HoldersOf(partition);
            var swept = new Swept(all, partition, holders, parts.Check(table, default) is not null);
            for (var left = PlaceRange.Of(partition); !left.IsEmpty && holders.Own >= 0;)
            {
                var generation = parts.Gossip.Facts.Generation;
var at = agreed ?? parts.Clock.Now;
                var page = CopyPage.Read(copy, left);
                var dead = page.Rows.Where(
                    row => parts.Measures.Read(row.Record) is { } read && Tombstones.IsDead(read, at)).ToList();
                if (agreed is not null)
                {
                    await ExpiredValues.RemoveAsync(copy, table.Definition.Conflicts, dead).ConfigureAwait(false);
                }

                var marked = marks.Count;
                var forgotten = now is null
                    ? 0
                    : await SweepAsync(swept, dead.FindAll(swept.IsOwn), marks, generation, stop)
                        .ConfigureAwait(false);
                if (forgotten is null)
                {
                    // A rejection affects only this page. But once a member is unreachable, the pass removes nothing
                    // more.
                    marks.RemoveRange(marked, marks.Count - marked);
                    now = await PingAsync(all, table.Created, stop).ConfigureAwait(false) is null ? null : now;
                }

                kept += dead.Count - (forgotten ?? 0);
                left = left.Behind(page.Range);
                await parts.ComparePace.PaceAsync(page.Bytes, stop).ConfigureAwait(false);
            }
        }

        Volatile.Write(ref _kept, kept);
        if (now is not null)
        {
            marks.Sort();
            // Start a generation even without marks, because replicas detect a rollback by the generations.
            _marks = await BeginGenerationAsync(all, first, stop).ConfigureAwait(false) ? marks : [];
        }
    }

    /// <summary>
    /// After a recovery, the other disks count as unreachable members until an operator resumes the moves.
    /// </summary>
    private bool AwaitsFormerDisks() => parts.Tables.Placed.Any(table =>
        parts.Layouts.Of(table.Created) is { } layout && parts.Layouts.Settings.Holds(layout, parts.Options.Epoch));

    /// <summary>Starts a generation above every member's, and announces it to them.</summary>
    private async Task<bool> BeginGenerationAsync(CopyHolders all, long table, CancellationToken stop)
    {
        if (await PingAsync(all, table, stop).ConfigureAwait(false) is null)
        {
            return false;
        }

        var next = parts.Gossip.Facts.Generation + 1;
        parts.Gossip.Raise(parts.Gossip.Facts with { Generation = next });
        var isTold = await PingAsync(all, table, stop).ConfigureAwait(false) is not null;
        _markedIn = isTold ? next : _markedIn;
        return isTold;
    }

    /// <returns>How many tombstones were removed; null if a member did not respond.</returns>
    private async Task<int?> SweepAsync(
        Swept swept, List<KeptRow> dead, List<ulong> marks, long generation, CancellationToken stop)
    {
        if (dead.Count == 0)
        {
            return 0;
        }

        var mayForget = !dead.Exists(row => _marks.BinarySearch(swept.MarkOf(row)) >= 0)
            || await HadNoStraysAsync(swept, stop).ConfigureAwait(false);
        if (await AskAsync(swept, dead.ConvertAll(row => CopyRequest.Read(row.Place, row.Record)), stop,
            keepsRecords: false).ConfigureAwait(false)
            is not { } answers)
        {
            return null;
        }

        var requests = new List<CopyRequest>();
var floor = 0L;
        foreach (var (at, row) in dead.Index())
        {
            // A tombstone can go if the last pass marked it, and every replica has either the same record or none.
            var isRipe = mayForget && _marks.BinarySearch(swept.MarkOf(row)) >= 0
                && answers.TrueForAll(member => member[at].Record.IsEmpty);
            if (isRipe && Tombstones.WithoutColumns(row.Record) is { } bare)
            {
                requests.Add(CopyRequest.Write(row.Place, bare, generation));
                marks.Add(swept.MarkOf(row with { Record = bare }));
            }
            else if (isRipe)
            {
                floor = Math.Max(floor, Tombstones.Latest(CopyRecord.Read(row.Record).Seen));
                requests.Add(new CopyRequest(CopyQuestion.Forget, row.Place, CopyRecord.HashOf(row.Record), default));
            }
            else if (marks.Count < _mostMarks)
            {
                marks.Add(swept.MarkOf(row));
                if (answers.Exists(member => member[at].Reply != CopyReply.Same))
                {
                    requests.Add(CopyRequest.Write(row.Place, row.Record, generation));
                }
            }
        }

        parts.Gossip.Raise(parts.Gossip.Facts with { Floor = floor });
        return await AskAsync(swept, requests, stop).ConfigureAwait(false) is null
            ? null
            : requests.Count(request => request.Question == CopyQuestion.Forget);
    }

    /// <summary>
    /// Whether no other member has had hinted rows of a partition since the marks. Having none now is not enough: one
    /// that was delivered since may still be in flight.
    /// </summary>
    private async Task<bool> HadNoStraysAsync(Swept swept, CancellationToken stop)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.SweepIgnoresStrays))
        {
            return true;
        }
#endif
        CopyRequest[] question =
            [CopyRequest.About(CopyQuestion.Ping, swept.Partition),
                CopyRequest.About(CopyQuestion.Strays, swept.Partition)];
        var others = swept.Holders.IsPlaced
            ? swept.All.Nodes.Concat(swept.All.Learners).Except(swept.Holders.Nodes)
            : [];
        var answers = await Task.WhenAll(others.Select(node => server.AskAsync(node, question, stop)))
            .ConfigureAwait(false);
        return Array.TrueForAll(answers, told => told is not null && Strays.GenerationOf(told[1]) < _markedIn);
    }

    /// <summary>Exchanges the gossip state with every member.</summary>
    /// <returns>
    /// The time of the slowest clock, so that one fast clock removes no row; null if a member did not respond.
    /// </returns>
    private async Task<long?> PingAsync(CopyHolders all, long table, CancellationToken stop) =>
        (await AskAsync(all, [CopyRequest.About(CopyQuestion.Ping, table)], stop).ConfigureAwait(false))?.Min(
            member => PingReply.Of(member[0]).Time);

    /// <summary>The time of the slowest clock among the responding voters; null if they are no majority.</summary>
    private async Task<long?> TimeOfMajorityAsync(CopyHolders all, long table, CancellationToken stop)
    {
        CopyRequest[] ping = [CopyRequest.About(CopyQuestion.Ping, table)];
        var answers = await Task.WhenAll(all.Nodes.Select(node => server.AskAsync(node, ping, stop)))
            .ConfigureAwait(false);
        var times = answers.OfType<CopyAnswer[]>().Select(answer => PingReply.Of(answer[0]).Time).ToList();
        return times.Count >= all.Majority ? times.Min() : null;
    }

    /// <summary>Sends requests to all replicas that get a partition's tombstones.</summary>
    private async Task<List<CopyAnswer[]>?> AskAsync(
        Swept swept, List<CopyRequest> requests, CancellationToken stop, bool keepsRecords = true)
    {
        var (all, partition, holders, _) = swept;
        if (!holders.IsPlaced)
        {
            return await AskAsync(all, requests, stop, keepsRecords).ConfigureAwait(false);
        }

        // The first owner is this node, so it comes last.
        var answers = new List<CopyAnswer[]>();
        for (var at = holders.Nodes.Length - 1; at >= 0; at--)
        {
            var told = await server.AskAsync(holders.Nodes[at], requests, stop, keepsRecords: keepsRecords)
                .ConfigureAwait(false);
            if (told is null || !Array.TrueForAll(told, answer => holders.IsFrom(at, answer)))
            {
                return null;
            }

            answers.Add(told);
        }

        return parts.HoldersOf(partition).Step == holders.Step
            && parts.Gossip.Holders.Configuration == all.Configuration
            ? answers
            : null;
    }

    /// <summary>
    /// Sends requests to every member. This node comes last, so after a failure it still has the tombstones that remain
    /// elsewhere.
    /// </summary>
    private async Task<List<CopyAnswer[]>?> AskAsync(
        CopyHolders all, List<CopyRequest> requests, CancellationToken stop, bool keepsRecords = true)
    {
        var answers = new List<CopyAnswer[]>();
        foreach (var node in all.Learners.Concat(all.Nodes).Where(node => node != parts.Options.Node).Append(
            parts.Options.Node))
        {
            if (await server.AskAsync(node, requests, stop, keepsRecords: keepsRecords)
                .ConfigureAwait(false) is not { } answered)
            {
#if CHAOS
                if (StateMachine.Mutant.Is(StateMachine.Mutant.ForgetWhileAway))
                {
                    continue;
                }

#endif
                return null;
            }

            answers.Add(answered);
        }

        return parts.Gossip.Holders.Configuration == all.Configuration ? answers : null;
    }

    /// <summary>The context of one partition in one pass.</summary>
    private sealed record Swept(CopyHolders All, long Partition, HolderSet Holders, bool IsLoading)
    {
        /// <summary>Whether this node is responsible for removing a tombstone.</summary>
        public bool IsOwn(KeptRow row) => Holders.IsPlaced
            ? Holders is { Own: 0, Next: 0 } && !IsLoading
            : CopyRecord.HashOf(row.Place) % (ulong)Holders.Nodes.Length == (ulong)Holders.Own;

        /// <summary>
        /// The hash by which a tombstone is marked. In a placed partition it is valid only while the step and the
        /// members stay the same.
        /// </summary>
        public ulong MarkOf(KeptRow row) =>
            CopyPage.HashOf(row) ^ (Holders.IsPlaced ? (ulong)(Holders.Step ^ (All.Configuration << 24)) : 0);
    }
}
