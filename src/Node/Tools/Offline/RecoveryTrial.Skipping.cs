using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Tools.LogTool;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

// RecoveryTrial builds the rows of a recovered cluster. This part leaves an entry out, but keeps its revisions. Later
// entries name rows, tables, leases and fences by revision, and would fail if those numbers shifted.
internal sealed partial class RecoveryTrial
{
    // An estimate replays the later entries once for each number that it tries.
    private const int MaxEstimate = 16;
    private const int EntriesPerEstimate = 10_000;

    /// <summary>How many revisions a skipped entry had, by its index, where the operator has said so.</summary>
    public required IReadOnlyDictionary<long, long?> StatedRevisions { get; init; }

    /// <summary>Leaves the next entry out, and applies those after it up to <paramref name="last"/>.</summary>
    private bool TrySkip(SurvivingLog log, long index, long last)
    {
        var entry = log.Read(index - 1, index).Single();
        if (entry.Kind != LogEntryKind.Command)
        {
            Rejection = $"entry {index} is not a write, so leaving it out can't help";
            return false;
        }

        // An entry that no node has survived is never run here, because it might crash this process too.
        var wasApplied = sources.Exists(folder => folder.AppliedIndex >= index);
        var known =
            StatedRevisions[index] ?? (wasApplied && !entry.Payload.IsEmpty ? CountRevisions(log, index) : null);
        if ((known ?? InferRevisions(log, entry, last)) is not { } revisions)
        {
            return false;
        }

        LeaveOut(Rows, entry, revisions);
        var isApplied = TryApply(Rows, log, last, out var failures);
        Skipped.Add(new(index, entry.Term, Describe(entry), wasApplied, revisions, known is null, failures));
        return isApplied;
    }

    private long? CountRevisions(SurvivingLog log, long index) =>
        OnCopy<long?>(copy =>
            Apply(copy, log, index, out _) is null
                ? RowStore.PositionOf(copy).Revision - RowStore.PositionOf(Rows).Revision
                : null
        );

    /// <summary>
    /// Takes the number of revisions with the most <see cref="RevisionEvidence"/>. Sets <see cref="Rejection"/> and
    /// returns null if another number fits as well, and gives a later transaction another outcome.
    /// </summary>
    private long? InferRevisions(SurvivingLog log, LogEntry entry, long last)
    {
        // A corrupt entry was most likely one write, and one that can't be applied has made no revision.
        var likeliest = entry.Payload.IsEmpty ? 1 : 0;
        var before = RowStore.PositionOf(Rows).Revision;
        var compared = Math.Min(last, entry.Index + EntriesPerEstimate);

        // Null means that a later entry must be left out too, which the caller then reports.
        if (!ConditionalEntries(log, entry.Index).Any() || Replay(likeliest) is not { } best)
        {
            return likeliest;
        }

        // The replays stop at the next skipped entry, so they say nothing about the conditions after it.
        var hasUncompared = entry.Payload.IsEmpty && ConditionalEntries(log, compared).Any();
        List<int> candidates = [likeliest];
        foreach (var revisions in Enumerable.Range(0, MaxEstimate + 1).Except([likeliest]))
        {
            var other = Replay(revisions);
            if (other?.Confirmed > best.Confirmed)
            {
                (best, candidates) = (other, [revisions]);
            }
            else if (
                other?.Confirmed == best.Confirmed
                && (hasUncompared || !other.Outcomes.SequenceEqual(best.Outcomes))
            )
            {
                candidates.Add(revisions);
            }
        }

        if (candidates is [var only])
        {
            return only;
        }

        Rejection =
            $"entry {entry.Index} may have made {string.Join(" or ", candidates.Order())} revisions, and the outcome "
            + "of later conditional writes depends on that number. A successful write makes one revision, and a "
            + $"rejected one none. State the number with {RecoverCommand.Skip} {entry.Index}:COUNT. The one "
            + "with the fewest failures need not be right, because clients also lose races";
        return null;

        RevisionEvidence? Replay(int revisions) =>
            OnCopy(copy =>
            {
                LeaveOut(copy, entry, revisions);
                // A larger gap must not win merely because any revision could have been in it.
                var evidence = new RevisionEvidence(unknownUpTo: before + Math.Min(revisions, likeliest));
                return Apply(copy, log, compared, out _, evidence) is null ? evidence : null;
            });
    }

    private IEnumerable<LogEntry> ConditionalEntries(SurvivingLog log, long after) =>
        log.Read(after, Chosen.Last.Index)
            .Where(entry =>
                entry is { Kind: LogEntryKind.Command, Payload.IsEmpty: false }
                && !skips.Contains(entry.Index)
                && Malformed.FindError(entry) is null
                && RevisionEvidence.MayDependOnRevisions(entry.Payload.Span)
            );

    private T OnCopy<T>(Func<string, T> measure)
    {
        var copy = Path.Combine(_scratch, Path.GetRandomFileName());
        Copy(Rows, copy);
        var result = measure(copy);
        LocalDisk.Instance.DeleteFolder(copy);
        return result;
    }

    private void LeaveOut(string folder, LogEntry entry, long revisions)
    {
        long end;
        using (var rows = RowStore.Open(folder))
        {
            // Skipping an entry must not bring back a token that it has revoked.
            end = rows.Applied.Revision + revisions;
            var kept = AccessJournal.NextChange(rows.Applied, AllStores);
            _ = rows.Apply(entry.Index, entry.Term, kept is null ? null : RevisionRaise.EntryOf(rows, [kept]));
        }

        using var replay = HistoryReplay.Open(folder);
        while (replay.Position.Revision < end)
        {
            replay.AddEmptyRevision();
        }

        replay.Flush();
    }
}
