using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Plans a fold: the transactions that replace a document's many rows of updates with an editor's complete state. A
/// long state is split into parts, one row each. A row is covered when the state has all its insertions and removals.
/// </summary>
/// <remarks>
/// For example, a state covers the rows A, B and C, and is split into two parts. The first step writes part 1 and
/// removes A, which that part covers. The second step writes part 2, and removes B and C.
/// </remarks>
internal static class FoldPlan
{
    /// <summary>
    /// The maximum number of rows that one transaction removes. Two more operations write the new row and check that
    /// the document still exists.
    /// </summary>
    public const int MaximumRemoved = Transaction.MaximumOperations - 2;

    /// <summary>
    /// The steps, in order. A row is removed only once the parts written so far cover it, so a fold may stop after any
    /// step. Only rows that exist now are removed; otherwise two sites could each remove the other's parts.
    /// </summary>
    /// <returns>No steps if the state brings no benefit, or would take the document beyond its limits.</returns>
    public static List<RoomWrite> Of(StoredRows rows, Editor author, DocumentUpdate state)
    {
        // An outline lists what an update inserts and removes. rows.Union is the outline of all rows together.
        var covered = rows.CoveredBy(state.Outline);
        // The state must be stored if it has content that no row has, or if an update of its author did not fit
        // into the document (OverflowReason). Otherwise it is worth storing only if it replaces several rows.
        var isNeeded = author.OverflowReason is not null || !rows.Union.Covers(state.Outline);
        var bringsBenefit = isNeeded || covered.Count >= 2;
        if (!bringsBenefit || ExceedsLimits(rows, state, covered))
        {
            return [];
        }

        if (UpdateMerge.Split(state, rows.Union.Items) is not { } parts)
        {
            // One item of the state is too long for a row, and can't be cut.
            return [];
        }

        return StepsFor(parts, rows, covered, author, state, isNeeded);
    }

    /// <summary>Makes a step for each part. It also removes the rows that the parts up to it cover.</summary>
    private static List<RoomWrite> StepsFor(
        List<DocumentUpdate> parts,
        StoredRows rows,
        List<StoredRow> rowsToRemove,
        Editor author,
        DocumentUpdate state,
        bool isNeeded
    )
    {
        var steps = new List<RoomWrite>();
        var written = UpdateOutline.Union([]);

        // The parts after the needed ones only replace old rows, so their failure loses nothing.
        var neededParts = isNeeded ? CountNeededParts(parts, rows) : 0;

        // Yjs garbage-collects the content of deleted items. If the rows still have that content, the fold drops it.
        var dropsContent = rowsToRemove.Count > 0 && rows.HasContentThatIsCollectedIn(state.Outline);
        foreach (var (index, part) in parts.Index())
        {
#if CHAOS
            written = Mutant.Is(DocumentMutants.FoldWithoutComparing) ? rows.Union : written;
#endif
            written = UpdateOutline.Union([written, part.Outline]);

            var isCoveredNow = rowsToRemove.ToLookup(row => written.Covers(row.Outline));
            rowsToRemove = [.. isCoveredNow[false]];
            var step = new RoomWrite(isFold: true)
            {
                IsOptional = index >= neededParts,
                CompletesState = index == neededParts - 1,
                DropsContent = dropsContent,
            };
            step.Updates.Add(part);
            step.Authors.Add(author);
            steps.Add(step);
            AddRemovals(steps, isCoveredNow[true]);
        }

        return steps;
    }

    /// <summary>The number of parts up to the last one with content that no row has; at least 1.</summary>
    private static int CountNeededParts(List<DocumentUpdate> parts, StoredRows rows) =>
        Math.Max(1, parts.FindLastIndex(part => !rows.Union.Covers(part.Outline)) + 1);

    /// <summary>
    /// Whether the document would be too large after the fold. One that is already beyond the limit of bytes may be
    /// folded if it does not grow.
    /// </summary>
    private static bool ExceedsLimits(StoredRows rows, DocumentUpdate state, List<StoredRow> covered)
    {
        var size = rows.Size + DocumentRow.SizeOf(state) - covered.Sum(static row => (long)row.Size);
        var ranges = rows.Ranges + state.Outline.Ranges - covered.Sum(static row => (long)row.Outline.Ranges);
        // DocumentLimits.Rows is in bytes. Ranges counts the runs of consecutive changes, which cost memory.
        return size > Math.Max(rows.Size, DocumentLimits.Rows) || ranges > DocumentLimits.Ranges;
    }

    /// <summary>Lets the last step remove rows. Those that do not fit into it get steps of their own.</summary>
    private static void AddRemovals(List<RoomWrite> steps, IEnumerable<StoredRow> replaced)
    {
        foreach (var row in replaced)
        {
            if (steps[^1].Removed.Count == MaximumRemoved)
            {
                steps.Add(new RoomWrite(isFold: true) { IsOptional = true });
            }

            steps[^1].Removed.Add(row.Id);
        }
    }
}
