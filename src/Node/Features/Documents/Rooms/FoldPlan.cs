using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Plans a fold: the transactions that replace a document's many rows of updates with an editor's complete state. A
/// long state is split into parts, one row each. A row is covered when the state has all its insertions and removals.
/// </summary>
internal static class FoldPlan
{
    /// <summary>
    /// The maximum number of rows that one transaction removes. Two more operations write the new row and check that
    /// the document still exists.
    /// </summary>
    private const int MaximumRemoved = Transaction.MaximumOperations - 2;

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

        var steps = new List<RoomWrite>();
        var written = UpdateOutline.Union([]);

        // The parts after the last one with new content only replace old rows, so their failure loses nothing. A needed
        // state needs at least its first part. With -1, no part is needed.
        var lastNeeded = isNeeded ? Math.Max(0, parts.FindLastIndex(part => !rows.Union.Covers(part.Outline))) : -1;
        // Yjs garbage-collects the content of deleted items. If the rows still have that content, the fold drops it.
        var dropsContent = covered.Count > 0 && rows.HasContentThatIsCollectedIn(state.Outline);
        foreach (var (at, part) in parts.Index())
        {
            written = UpdateOutline.Union([written, part.Outline]);

            // This step removes the rows that the parts written so far cover. The others wait for a later part.
            var byIsReplaced = covered.ToLookup(row => written.Covers(row.Outline));
            covered = [.. byIsReplaced[false]];

            var step = new RoomWrite(isFold: true)
            {
                IsOptional = at > lastNeeded,
                CompletesState = at == lastNeeded,
                DropsContent = dropsContent,
            };
            step.Updates.Add(part);
            step.Authors.Add(author);
            steps.Add(step);
            AddRemovals(steps, byIsReplaced[true]);
        }

        return steps;
    }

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
