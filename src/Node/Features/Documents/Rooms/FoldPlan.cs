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
        var covered = rows.CoveredBy(state.Outline);
        // The state must be stored if it has content that no row has, or replaces an update that did not fit.
        var isNeeded = author.OverflowReason is not null || !rows.Union.Covers(state.Outline);
        var size = rows.Size + DocumentRow.SizeOf(state) - covered.Sum(static row => (long)row.Size);
        var ranges = rows.Ranges + state.Outline.Ranges - covered.Sum(static row => (long)row.Outline.Ranges);
        var bringsBenefit = isNeeded || covered.Count >= 2;
        var exceedsLimits = size > Math.Max(rows.Size, DocumentLimits.Rows) || ranges > DocumentLimits.Ranges;
        if (!bringsBenefit || exceedsLimits || UpdateMerge.Split(state, rows.Union.Items) is not { } parts)
        {
            return [];
        }

        var steps = new List<RoomWrite>();
        var written = UpdateOutline.Union([]);
        // The parts after the last one with new content only replace old rows, so their failure loses nothing.
        var lastNeeded = isNeeded ? Math.Max(0, parts.FindLastIndex(part => !rows.Union.Covers(part.Outline))) : -1;
        var dropsContent = covered.Count > 0 && rows.HasContentThatIsCollectedIn(state.Outline);
        foreach (var (at, part) in parts.Index())
        {
            written = UpdateOutline.Union([written, part.Outline]);
            var isReplaced = covered.ToLookup(row => written.Covers(row.Outline));
            covered = [.. isReplaced[false]];

            var step = new RoomWrite(isFold: true)
            {
                IsOptional = at > lastNeeded,
                CompletesState = at == lastNeeded,
                DropsContent = dropsContent,
            };
            step.Updates.Add(part);
            step.Authors.Add(author);
            steps.Add(step);
            foreach (var row in isReplaced[true])
            {
                if (steps[^1].Removed.Count == MaximumRemoved)
                {
                    steps.Add(new RoomWrite(isFold: true) { IsOptional = true });
                }

                steps[^1].Removed.Add(row.Id);
            }
        }

        return steps;
    }
}
