using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>The entries that a record replaced.</summary>
internal readonly record struct Replaced(long First, long Last, long FirstTerm, long LastTerm)
{
    public long Count => Last - First + 1;
}

/// <summary>A finding, with the context that the earlier records give it.</summary>
/// <param name="Index">
/// A record's index, or the first one that damage makes doubtful; null for what concerns no entry.
/// </param>
internal sealed record LogStep(LogFinding Finding, long? Index, Replaced? Replaces = null);

/// <summary>
/// Checks a log's records, in the order of writing, against the rules of docs/internals/formats/log.md. A node does the
/// same at startup, but this class continues after damage where it can.
/// </summary>
/// <remarks>
/// The files are append-only, so a truncation is a record with an index that the log already has: after the records 7,
/// 8 and 9, another 8 replaces 8 and 9. A segment's base is the entry after which it continues. A reset is a segment
/// with which the log starts again, after a snapshot.
/// </remarks>
internal sealed class LogChecker
{
    // The terms of the entries so far; null before the first segment. Its floor is the index before the first entry
    // that it knows.
    private TermIndex? _terms;

    // Whether damage was found in the current segment, so that a gap before the next one is no new finding.
    private bool _hasDamageInSegment;

    /// <summary>The lowest index seen; 0 if the log is empty.</summary>
    public long FirstIndex { get; private set; }

    /// <summary>The last index; 0 when it is empty.</summary>
    public long LastIndex => _terms?.Last ?? 0;

    public long LastTerm => _terms?.LastTerm ?? 0;

    /// <summary>The term of the first entry; null when it is not known any more, as after damage.</summary>
    public long? FirstTerm => _terms?.TermAt(FirstIndex);

    /// <summary>
    /// Takes what a scan of the segment files found: segment headers, records and damage. It adds the log index to
    /// each, and inserts a <c>Damaged</c> finding where a segment or a record does not follow from what came before.
    /// </summary>
    public IEnumerable<LogStep> Check(IEnumerable<LogFinding> findings)
    {
        foreach (var finding in findings)
        {
            switch (finding)
            {
                case LogFinding.SegmentBegins begins:
                    if (FindSegmentGap(begins) is { } gap)
                    {
                        yield return new LogStep(new LogFinding.Damaged(begins.File, Offset: 0, gap), LastIndex + 1);
                    }

                    Begin(begins);
                    yield return new LogStep(begins, Index: null);
                    break;
                case LogFinding.Written written:
                    if (FindOrderError(written) is { } wrong)
                    {
                        yield return new LogStep(
                            new LogFinding.Damaged(written.File, written.Offset, wrong),
                            written.Entry.Index
                        );
                        // Continue as if the log began with this record, so that the error is reported only once.
                        Restart(floor: written.Entry.Index - 1, written.PreviousTerm);
                    }

                    yield return new LogStep(written, written.Entry.Index, Replaces: Append(written));
                    break;
                case LogFinding.Damaged:
                    _hasDamageInSegment = true;
                    yield return new LogStep(finding, Index: LastIndex + 1);
                    break;
                default:
                    yield return new LogStep(finding, Index: null);
                    break;
            }
        }
    }

    // The error if a segment does not continue where the log ends; otherwise null. Any start is valid for the first
    // segment, after damage, and after a reset of the log.
    private string? FindSegmentGap(LogFinding.SegmentBegins begins) =>
        _terms is null
        || _hasDamageInSegment
        || begins.IsReset
        || (begins.BaseIndex == LastIndex && begins.BaseTerm == LastTerm)
            ? null
            : $"it continues after index {begins.BaseIndex} of term {begins.BaseTerm}, "
                + $"and the log before it ends at {LastIndex} of term {LastTerm}";

    // Starts a segment. Unless it continues the log so far, the earlier entries are forgotten.
    private void Begin(LogFinding.SegmentBegins begins)
    {
        if (_terms is null || begins.IsReset || begins.BaseIndex != LastIndex || begins.BaseTerm != LastTerm)
        {
            Restart(begins.BaseIndex, begins.BaseTerm);
        }

        _hasDamageInSegment = false;
    }

    // The error if a record can't follow the log so far; otherwise null. A record may replace entries, but it may leave
    // no gap, and terms never fall.
    private string? FindOrderError(LogFinding.Written written)
    {
        var entry = written.Entry;
        var terms = _terms!;
        // Configuration is the highest kind.
        if (entry.Kind > LogEntryKind.Configuration)
        {
            return $"a record of kind {(byte)entry.Kind}, which this program does not know";
        }

        if (entry.Index < 1 || entry.Index > terms.Last + 1 || entry.Term < 1 || entry.Term < written.PreviousTerm)
        {
            return $"a record with index {entry.Index} and term {entry.Term} after index {terms.Last}";
        }

        // At or below the floor, the term of the previous entry is unknown, and so can't be compared.
        return entry.Index <= terms.Floor || terms.TermAt(entry.Index - 1) == written.PreviousTerm
            ? null
            : $"a record that follows term {written.PreviousTerm} where the log has term "
                + $"{terms.TermAt(entry.Index - 1)}";
    }

    // Adds a record's entry. As in Raft, it replaces the entries from its index on; those are returned.
    private Replaced? Append(LogFinding.Written written)
    {
        var index = written.Entry.Index;
        var terms = _terms!;

        // A record may also replace entries from segments that were compacted since. Only those above the floor are
        // known, and can be reported.
        var first = Math.Max(index, terms.Floor + 1);
        Replaced? replaced =
            first <= terms.Last ? new Replaced(first, terms.Last, terms.TermAt(first)!.Value, terms.LastTerm) : null;
        if (index <= terms.Floor)
        {
            Restart(floor: index - 1, written.PreviousTerm);
        }
        else
        {
            terms.TruncateFrom(index);
        }

        _terms!.Add(written.Entry.Term);
        FirstIndex = FirstIndex == 0 ? index : Math.Min(FirstIndex, index);
        return replaced;
    }

    // Forgets all entries, and continues after the index "floor", whose entry has this term.
    private void Restart(long floor, long term) => _terms = new TermIndex(floor, term);
}
