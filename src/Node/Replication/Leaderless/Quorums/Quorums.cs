using System.Numerics;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The result of writing a record to a quorum.</summary>
/// <param name="Quorum">The quorum that was required.</param>
/// <param name="Having">How many owners have stored it.</param>
/// <param name="IsReached">Whether those are the quorum.</param>
/// <param name="StandIns">How many stand-ins have stored it.</param>
internal readonly record struct Spread(Quorum Quorum, int Having, bool IsReached, int StandIns = 0)
{
    /// <summary>Whether the write can be acknowledged, allowing for sloppiness.</summary>
    public bool IsMet => IsReached || (Quorum.IsSloppy && Having + StandIns > 0);
}

/// <summary>
/// The two quorum phases from which <see cref="LeaderlessRows"/> builds its requests: reading a row's records from the
/// replicas, and writing a record to them. A phase starts over if the partition's owners changed while it ran.
/// </summary>
internal sealed class Quorums(CopyParts parts, HandOff handOff)
{
    private readonly StandIns _standIns = new(parts);

    /// <summary>Reads a row from a quorum.</summary>
    /// <param name="copy">This node's replica.</param>
    /// <param name="place">The row's storage key.</param>
    /// <param name="options">How many replicas must respond.</param>
    /// <param name="isWrite">Whether this is the first phase of a write, for which a majority is always enough.</param>
    /// <param name="share">The memory for the records. The wait ends when that is too small.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The records of those that responded: fewer than needed if the others are unreachable.</returns>
    public async ValueTask<QuorumRecords> GatherAsync(
        LocalCopy copy, byte[] place, RowOptions options, bool isWrite, RecordReservation share,
        CancellationToken cancellation)
    {
        var partition = CopyKey.PartitionOf(place);
        while (true)
        {
            var generation = parts.Gossip.Facts.Generation;
var all = parts.HoldersOf(partition);
            var quorum = isWrite ? options.QuorumOf(all, isWrite).AtMostMajority : options.QuorumOf(all, isWrite);

            // With less than a majority, the clock orders the write anyway. So a replica that is being refilled still
            // counts for writes.
            var ownCounts = all.Own >= 0
                && (quorum.Trusts(copy.Tables.CompletenessOf(partition)) || (isWrite && quorum.Needed < all.Majority));
            var mine = copy.Find(place);
            var isSuperseded = options.Attempt is { } attempt && !parts.Own.Attempts.TryRead(attempt, mine.Span);
            ReadOnlyMemory<byte>?[] records;
            if (ownCounts && quorum.IsReachedBy(1ul << all.Own))
            {
                records = new ReadOnlyMemory<byte>?[all.Nodes.Length];
                records[all.Own] = mine;
            }
            else
            {
                var read = CopyRequest.Read(place, mine) with { Record = options.Attempt?.Encode() };
                var round = new ReadRound(quorum, parts.Peers, read, mine, share);
                round.Start(ownCounts);
                using (round.EndWith(cancellation))
                {
                    await round.Task.ConfigureAwait(false);
                }

                records = round.TakeRecords();
                isSuperseded |= round.IsSuperseded;
            }

            var gathered = new QuorumRecords(quorum, generation, records) { IsSuperseded = isSuperseded };
            // Start over if the owners changed meanwhile, or if a tombstone that covers these records may have been
            // forgotten.
            if (parts.HoldersOf(partition).Step == all.Step && !parts.Gossip.IsPast(generation))
            {
                return quorum.IsSloppy && all.IsPlaced && gathered.Answered < quorum.Needed && !share.IsTooSmall
                    && !isSuperseded
                    ? await AddStraysAsync(copy, place, gathered, isWrite, share, cancellation).ConfigureAwait(false)
                    : gathered;
            }
        }
    }

    /// <summary>Sends a record to all replicas, and waits until enough have stored it.</summary>
    /// <param name="copy">This node's replica.</param>
    /// <param name="write">The record to merge.</param>
    /// <param name="options">How many must have it on their disks.</param>
    /// <param name="read">The read that is being repaired; null for a new version.</param>
    /// <param name="cancellation">Cancels the wait, but not the writes.</param>
    public async ValueTask<Spread> SpreadAsync(
        LocalCopy copy, CopyRequest write, RowOptions options, QuorumRecords? read, CancellationToken cancellation)
    {
        var partition = CopyKey.PartitionOf(write.Place);
        if (copy.IsBehind)
        {
            // Backpressure: the other replicas may be enough for a response, and then nothing else limits the queue of
            // a slow local disk.
            var drained = copy.DrainAsync().WaitAsync(cancellation);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (drained.IsCanceled)
            {
                // In the disk's queue, the record would outlive the request and its memory reservation.
                return new Spread(options.QuorumOf(parts.HoldersOf(partition), isWrite: true), 0, IsReached: false);
            }
        }

        while (true)
        {
            var quorum = options.QuorumOf(parts.HoldersOf(partition), isWrite: true);
            var round = new WriteRound(quorum, write, parts, handOff, isMeasured: read is null);
            Start(round, quorum, copy, write, read?.Quorum.All.Step == quorum.All.Step ? read : null);
            using (round.EndWith(cancellation))
            {
                await round.Task.ConfigureAwait(false);
            }

            // Responses count only for the owners under which they were requested. Repeating the write is safe, because
            // merging is idempotent.
            var done = round.Done;
var away = round.Away & quorum.All.Current;
            if (parts.HoldersOf(partition).Step != quorum.All.Step)
            {
                continue;
            }

            var having = Math.Max(quorum.Count(done), quorum.IsSloppy && done != 0 ? 1 : 0);
            var spread = new Spread(quorum, having, quorum.IsReachedBy(done));
#if CHAOS
            if (quorum.All.IsPlaced && !spread.IsReached
                && StateMachine.Mutant.Is(StateMachine.PlacementMutants.StandInCountsStrictly))
            {
                having += await _standIns.KeepAsync(write, quorum.All, 0, quorum.Needed - having, cancellation)
                    .ConfigureAwait(false);
                return new Spread(quorum, having, having >= quorum.Needed);
            }
#endif
            if (!quorum.IsSloppy || !quorum.All.IsPlaced || read is not null || (away == 0 && spread.IsReached))
            {
                return spread;
            }

            var standIns = await _standIns.KeepAsync(
                write, quorum.All, BitOperations.PopCount(away), quorum.Needed - having,
                cancellation).ConfigureAwait(false);
            parts.Measures.StoodIn.Add(standIns);
            return spread with { StandIns = standIns };
        }
    }

    /// <summary>Also reads from stand-ins, because too few owners have responded to a sloppy request.</summary>
    private async ValueTask<QuorumRecords> AddStraysAsync(
        LocalCopy copy, byte[] place, QuorumRecords gathered, bool isWrite, RecordReservation share,
        CancellationToken cancellation)
    {
        var canGoOn = isWrite || gathered.IsEnough;
        (await _standIns.FindAsync(place, gathered.Quorum.All, canGoOn, cancellation).ConfigureAwait(false))
            .ForEach(gathered.AddStray);
        if (canGoOn || gathered.IsEnough)
        {
            return gathered;
        }

        // No stand-in has the row, and the owners may only have seemed down, so wait for one of them.
        var last = await GatherAsync(copy, place, new RowOptions(R: 1), isWrite, share, cancellation)
            .ConfigureAwait(false);
        return last.IsEnough ? last : gathered;
    }

    private void Start(WriteRound round, Quorum quorum, LocalCopy copy, CopyRequest write, QuorumRecords? read)
    {
        var all = quorum.All;
        // Write locally first: a hint, or a node that is refilling its disk, must find the record here.
        if (all.Own >= 0 && read?.HasAll(all.Own) == true)
        {
            round.Take(all.Own, isDone: true);
        }
        else if (all.Own >= 0)
        {
            var intake = parts.Admit(write);
            copy.Write(intake.Write, isWritten => round.Take(all.Own, isWritten && intake.Answer.IsDone), write.Length);
        }

        // Only as many writes as the quorum needs are sent at once. The others may wait briefly, to share a frame.
        var urgent = all.Next != 0 ? all.Nodes.Length : quorum.Needed - (all.Own < 0 ? 0 : 1);
        foreach (var at in parts.Peers.Order(all, PeerChannel.CopyWrites))
        {
            if (read?.HasAll(at) == true)
            {
                round.Take(at, isDone: true);
            }
            else
            {
                parts.Peers.To(all.Nodes[at], PeerChannel.CopyWrites).Ask(write, round, at, isUrgent: urgent-- > 0);
                // The read phase may already have waited for this node.
                round.Delay(at, isDown: quorum.IsSloppy && parts.Peers.To(all.Nodes[at], PeerChannel.CopyReads).IsDown);
            }
        }
    }

    /// <summary>
    /// Collects the acknowledgements of one write, and leaves a hint for each replica that fails. With w=1 it waits for
    /// the local disk, so that r=1 on this node returns the write.
    /// </summary>
    private sealed class WriteRound(Quorum quorum, CopyRequest write, CopyParts parts, HandOff handOff, bool isMeasured)
        : Round(quorum, quorum.Needed == 1 ? quorum.All.Own : -1)
    {
        private readonly long _time = parts.Clock.Now;
        private long _firstAt;
        private int _failed;

        public override void Take(int copy, CopyAnswer? answer)
        {
            if (answer is { IsDone: true } kept)
            {
                Take(copy, Quorum.All.IsFrom(copy, kept));
                return;
            }

            handOff.Miss(Quorum.All.Nodes[copy], write, isKeptHere: Quorum.All.Own >= 0);
            var isCounted = false;
#if CHAOS
            isCounted = StateMachine.Mutant.Is(StateMachine.Mutant.HintsCountAsDisks);
#endif
            Take(copy, isCounted);
        }

        public void Take(int copy, bool isDone)
        {
            if (isDone)
            {
                Interlocked.CompareExchange(ref _firstAt, parts.Time.GetTimestamp(), 0);
            }

            if (!isDone && isMeasured)
            {
                NoteFailure();
            }

            var done = Count(copy, isDone);
            if (done == Quorum.All.Majority)
            {
                parts.Isolated.Confirm(CopyKey.TableOf(write.Place), _time);
            }

            if (done == Quorum.All.Nodes.Length && isMeasured)
            {
                parts.Measures.Spread?.Invoke(parts.Time.GetElapsedTime(_firstAt));
            }
        }

        private void NoteFailure()
        {
            var all = Quorum.All;
            var needsMajority = !Quorum.IsSloppy && Quorum.Needed >= all.Majority;
            if (!needsMajority && Interlocked.Increment(ref _failed) == all.Nodes.Length - all.Majority + 1)
            {
                var stamp = Tombstones.Latest(CopyRecord.TryRead(write.Record)?.Seen ?? Seen.Nothing);
                parts.Isolated.Add(CopyKey.TableOf(write.Place), Math.Min(stamp, _time));
            }
        }
    }
}
