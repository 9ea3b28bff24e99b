using System.Numerics;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>How far a write has come.</summary>
/// <param name="Quorum">The holders that it should reach.</param>
/// <param name="Having">How many holders have it.</param>
/// <param name="IsReached">Whether those are the quorum.</param>
/// <param name="StandIns">How many stand-ins have it.</param>
internal readonly record struct Spread(Quorum Quorum, int Having, bool IsReached, int StandIns = 0)
{
    /// <summary>Whether the write is acknowledged.</summary>
    public bool IsMet => IsReached || (Quorum.IsSloppy && Having + StandIns > 0);
}

/// <summary>The two phases of a request: it asks copies for a row, and has copies keep one.</summary>
internal sealed class Quorums(CopyParts parts, HandOff handOff)
{
    private readonly StandIns _standIns = new(parts);

    /// <summary>Reads a row from copies.</summary>
    /// <param name="copy">This node's own.</param>
    /// <param name="place">The row's place.</param>
    /// <param name="options">How many must answer.</param>
    /// <param name="isWrite">Whether a write asks for the newest stamp, for which a majority is always enough.</param>
    /// <param name="share">The memory for the records. The wait ends when that is too small.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>The records of those that answered: fewer than needed when the others are out of reach.</returns>
    public async ValueTask<QuorumRecords> GatherAsync(
        LocalCopy copy, byte[] place, RowOptions options, bool isWrite, RecordReservation share,
        CancellationToken cancellation)
    {
        var partition = CopyKey.PartitionOf(place);
        while (true)
        {
            var (generation, all) = (parts.Gossip.Facts.Generation, parts.HoldersOf(partition));
            var quorum = isWrite ? options.QuorumOf(all, isWrite).AtMostMajority : options.QuorumOf(all, isWrite);

            // Below a majority a write is ordered by the clock anyway, so a copy that is being filled goes on taking writes.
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
            if (parts.HoldersOf(partition).Step == all.Step && !parts.Gossip.IsPast(generation))
            {
                return quorum.IsSloppy && all.IsPlaced && gathered.Answered < quorum.Needed && !share.IsTooSmall
                    && !isSuperseded
                    ? await AddStraysAsync(copy, place, gathered, isWrite, share, cancellation).ConfigureAwait(false)
                    : gathered;
            }
        }
    }

    /// <summary>Has all copies keep a row, and waits for enough of them.</summary>
    /// <param name="copy">This node's own.</param>
    /// <param name="write">The record to merge.</param>
    /// <param name="options">How many must have it on their disks.</param>
    /// <param name="read">The read that is repaired; null for a new version.</param>
    /// <param name="cancellation">Ends the wait, not the work.</param>
    public async ValueTask<Spread> SpreadAsync(
        LocalCopy copy, CopyRequest write, RowOptions options, QuorumRecords? read, CancellationToken cancellation)
    {
        var partition = CopyKey.PartitionOf(write.Place);
        if (copy.IsBehind)
        {
            // The others may be enough for an answer, and then nothing else holds writes back from a slow disk.
            var drained = copy.DrainAsync().WaitAsync(cancellation);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (drained.IsCanceled)
            {
                // In the disk's queue the record would outlive the request, and with it its share of memory.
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

            // Answers count only for the holders by which they were asked. To merge the same once more changes nothing.
            var (done, away) = (round.Done, round.Away & quorum.All.Current);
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

    /// <summary>Asks stand-ins, since too few holders have answered a sloppy request.</summary>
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

        // The holders only seemed down, and nobody else can answer.
        var last = await GatherAsync(copy, place, new RowOptions(R: 1), isWrite, share, cancellation)
            .ConfigureAwait(false);
        return last.IsEnough ? last : gathered;
    }

    private void Start(WriteRound round, Quorum quorum, LocalCopy copy, CopyRequest write, QuorumRecords? read)
    {
        var all = quorum.All;
        // The own copy first: a hint, or a node that refills its disk, must find the record here.
        if (all.Own >= 0 && read?.HasAll(all.Own) == true)
        {
            round.Take(all.Own, isDone: true);
        }
        else if (all.Own >= 0)
        {
            var intake = parts.Admit(write);
            copy.Write(intake.Write, isWritten => round.Take(all.Own, isWritten && intake.Answer.IsDone), write.Length);
        }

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
                // The first phase may have waited for this node already.
                round.Delay(at, isDown: quorum.IsSloppy && parts.Peers.To(all.Nodes[at], PeerChannel.CopyReads).IsDown);
            }
        }
    }

    /// <summary>Leaves a hint for each copy that fails. With w=1 it waits for the own disk, so that r=1 on this node shows the write.</summary>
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
