using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Finds the fork of two incarnations for which <see cref="Lineage"/> has no record. Both have the same revisions up to
/// their fork, and none in common after it. So all that they have alike raises the lower bound, and all that one of
/// them can't have had lowers the upper bound.
/// </summary>
/// <param name="limit">A revision that the fork is known not to exceed.</param>
internal sealed class SharedRevisions(long limit)
{
    /// <summary>
    /// Only a restore or a recovery takes a revision this far: it continues at the time in microseconds.
    /// </summary>
    private const long Raised = 1_000_000_000_000_000;

    /// <summary>More rows would rarely narrow the bounds, and would delay the restore of a large cluster.</summary>
    private const int RowsPerTable = 100_000;

    private long _limit = limit;
    private long _lastAlike;

    // Two clusters with the same workload may create one key at the same revision, so this yields to any difference.
    private long _lastCreatedAlike;
    private long _beforeDifference = limit;

    // A recovery that leaves out an entry may give the later ones other revisions.
    private long _lastShifted;

    /// <summary>The last revision that both certainly have.</summary>
    public long AtLeast => Math.Min(Math.Max(_lastAlike, _lastCreatedAlike), Math.Min(_beforeDifference, _limit));

    /// <summary>The last revision that both may have.</summary>
    /// <remarks>Revisions can be alike after a difference, if a recovery has left out one entry.</remarks>
    public long AtMost => Math.Max(Math.Min(Math.Max(_lastAlike, _beforeDifference), _limit), _lastShifted);

    /// <summary>Whether the history of some rows may have been, or may get, at a revision at a time.</summary>
    public static bool MayHave(IRowReader rows, long revision, long time) =>
        (revision >= rows.Position.Revision || time <= StampFrom(rows, revision + 1).Time)
        && (
            StampFrom(rows, Math.Min(revision, rows.Position.Revision)) is var last
            && (last.Revision > revision || last.Time <= time)
        );

    /// <summary>Narrows the bounds by the rows of both incarnations.</summary>
    public void Compare(IncarnationRows own, IncarnationRows other)
    {
        _limit = Math.Min(_limit, other.Rows.Position.Revision);
        CompareChangeLogs(own.Rows, other.Rows);
        CompareChangeLogs(other.Rows, own.Rows);
        CompareTimelines(own, other);
        CompareTimelines(other, own);
        CompareRows(own, other);
        CompareRows(other, own);
        foreach (var token in own.Rows.Range(SystemTables.Tokens, KeyRange.All, own.Rows.Position.Revision))
        {
            if (
                other.Rows.Get(SystemTables.Tokens, token.Key.Span, other.Rows.Position.Revision) is { } twin
                && twin.Created != token.Created
                && ReducedRights.HaveSameSecret(token.Value, twin.Value)
            )
            {
                _lastShifted = Math.Max(_lastShifted, token.Created);
            }
        }
    }

    /// <summary>When a revision was made; 0 if the change log no longer has it.</summary>
    public static long TimeOf(IRowReader rows, long revision) =>
        StampFrom(rows, revision) is var stamp && stamp.Revision == revision ? stamp.Time : 0;

    /// <summary>A time by which a revision was made, even if the change log no longer has it.</summary>
    public static long LatestTimeOf(IRowReader rows, long revision) => StampFrom(rows, revision).Time;

    /// <summary>
    /// The version of a row with which the other incarnation began, as far as the restored rows show it.
    /// </summary>
    /// <returns>Null if it began without that row.</returns>
    public AccessVersion? VersionAtFork(IRowReader own, string table, byte[] key) =>
        own.Get(table, key, Math.Max(AtMost, own.OldestRevision)) is { } row && row.Created <= AtMost
            ? new AccessVersion(row.Created, row.Value.ToArray()) { IsGuess = row.Revision > AtLeast }
            : null;

    private void Alike(long revision) => _lastAlike = Math.Max(_lastAlike, revision);

    private void Differs(long revision) => _beforeDifference = Math.Min(_beforeDifference, revision - 1);

    /// <summary>Searches a change log for the first revision that the other history can't have.</summary>
    private void CompareChangeLogs(IRowReader one, IRowReader other)
    {
        var (low, high) = (Math.Max(1, one.OldestRevision), Math.Min(one.Position.Revision, _limit));
        while (low <= high)
        {
            var middle = low + ((high - low) / 2);
            var stamp = StampFrom(one, middle);
            var next = StampFrom(other, stamp.Revision);

            // Within one history, a later revision never has a lower index, term or time.
            var isHeld = stamp.Revision >= other.OldestRevision;
            if (isHeld ? next != stamp : next.Index < stamp.Index || next.Term < stamp.Term || next.Time < stamp.Time)
            {
                Differs(stamp.Revision);
                high = middle - 1;
            }
            else
            {
                Alike(isHeld ? stamp.Revision : 0);
                low = stamp.Revision + 1;
            }
        }
    }

    /// <summary>Timelines outlast the change log, and each incarnation begins its own with its first write.</summary>
    /// <remarks>
    /// A missing timeline proves nothing, because a restore lists only those that its files' headers have.
    /// </remarks>
    private void CompareTimelines(IncarnationRows one, IncarnationRows other)
    {
        var ofOne = one.Rows.Timelines.Listed.Except(other.Rows.Timelines.Listed).ToList();
        var ofOther = other.Rows.Timelines.Listed.Except(one.Rows.Timelines.Listed).ToList();
        foreach (var timeline in ofOne.Where(timeline => timeline.First <= _limit))
        {
            // A restore may begin a timeline in the middle of a term, but the first incarnation has seen no restore.
            var next = ofOther.Find(each => each.First >= timeline.First);
            var isTermLater = other.Epoch == 1 ? next.Term <= timeline.Term : next.Term < timeline.Term;
            if (
                StampFrom(other.Rows, timeline.First).Term < timeline.Term
                || (next != default && (isTermLater || next.First == timeline.First))
            )
            {
                Differs(timeline.First);
            }
        }

        long[] ends = [EndOfShared(one.Rows, ofOne), EndOfShared(other.Rows, ofOther)];
        if (ofOne.Count < one.Rows.Timelines.Listed.Length && Math.Abs(one.Epoch - other.Epoch) <= 1)
        {
            Alike(ends.Max() < Raised ? ends.Min() : 0);
        }

        static long EndOfShared(IRowReader rows, List<Timeline> own) =>
            own is [var first, ..] ? first.First - 1 : rows.Position.Revision;
    }

    /// <summary>
    /// Rows outlast both: each names the revision that has created it, and the last that has written it.
    /// </summary>
    private void CompareRows(IncarnationRows one, IncarnationRows other)
    {
        // A raise parts what an incarnation has inherited from what it has written. Until it compacts again, its oldest
        // revision shows all that it began with.
        var isInherited = one.HasRaisedAbove(other);
        var oldest = other.Rows.OldestRevision;
        var showsStart =
            other.HasRaisedAbove(one)
            && AtMost < one.Rows.Position.Revision
            && StampFrom(other.Rows, oldest) is { Revision: >= Raised, Changes: 0 };
        foreach (var table in one.Rows.Tables())
        {
            foreach (var row in one.Rows.Range(table, KeyRange.All, one.Rows.Position.Revision).Take(RowsPerTable))
            {
                if (
                    IsSameAt(
                        row.Revision,
                        table,
                        row,
                        twin => twin.Revision == row.Revision && twin.Value.Span.SequenceEqual(row.Value.Span)
                    )
                )
                {
                    Alike(row.Revision);
                }
                else if (IsSameAt(row.Created, table, row, twin => twin.Created == row.Created))
                {
                    _lastCreatedAlike = Math.Max(_lastCreatedAlike, row.Created);
                }
            }
        }

        bool IsSameAt(long revision, string table, Row row, Func<Row, bool> isSame)
        {
            if (isInherited && revision < Raised)
            {
                return true;
            }

            if (revision > _limit)
            {
                return false;
            }

            var twin = other.Rows.Get(table, row.Key.Span, Math.Max(revision, oldest));
            if (twin is not null && isSame(twin))
            {
                return true;
            }

            if (revision >= oldest || showsStart || twin?.Revision <= revision)
            {
                Differs(revision);
            }

            return false;
        }
    }

    /// <summary>The first transaction from a revision on that a change log still has.</summary>
    private static (long Revision, long Index, long Term, long Time, long Changes) StampFrom(
        IRowReader rows,
        long revision
    )
    {
        using var log = rows.Changes(new ChangePosition(Math.Max(revision, rows.OldestRevision)));
        log.ShowsRanges = true;
        var end = rows.Position;
        return log.NextTransaction()
            ? (log.Revision, log.Index, log.Term, log.Time, log.Count)
            : (end.Revision + 1, end.Index, end.Term, end.Time, 0);
    }

    /// <summary>The rows of an incarnation, with its epoch.</summary>
    internal sealed record IncarnationRows(IRowReader Rows, int Epoch)
    {
        public bool HasRaisedAbove(IncarnationRows parent) =>
            Epoch == parent.Epoch + 1 && Rows.Position.Revision >= Raised && parent.Rows.Position.Revision < Raised;
    }
}
