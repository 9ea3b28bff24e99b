using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// The part of the page builder that adds the <see cref="Receipt"/> of a transaction. Stored outcomes are indexed by
/// the time of their log entry, so it reads those of one entry together.
/// </content>
internal sealed partial class SitePageBuilder
{
    /// <summary>The receipts of the entry that was read last, by revision.</summary>
    private readonly Dictionary<long, Receipt> _receipts = [];

    /// <summary>The time of the next stored outcome. Transactions before it need no further read.</summary>
    private long _nextOutcomeTime;

    private void AddReceipt(IChangeIterator transaction, bool withResults)
    {
        if (PageFeatures.Of(Format).Receipts && transaction.Time >= _nextOutcomeTime)
        {
            ReadReceipts(transaction.Time, transaction.Revision);
        }

        if (_receipts.TryGetValue(transaction.Revision, out var receipt))
        {
            var record = (withResults ? receipt : receipt.WithoutResults()).ForPage();
            new SiteChange(SiteChangeKind.Receipt, Table: "", record).WriteTo(_changes);
        }
    }

    private void ReadReceipts(long time, long firstRevision)
    {
        _receipts.Clear();
        _nextOutcomeTime = long.MaxValue;
        foreach (var stored in _rows.OutcomesStoredSince(time))
        {
            if (stored.Time > time)
            {
                _nextOutcomeTime = stored.Time;
                return;
            }

            // Many entries have the same time after a clock was ahead, so keep only what this page can reach.
            if (Receipt.Of(stored) is { } receipt && receipt.Outcome.Revision - firstRevision is >= 0 and < MaxScanned)
            {
                _receipts[receipt.Outcome.Revision] = receipt;
            }
        }
    }

    private bool IsOtherTable(ReadOnlySpan<byte> table) =>
        table is not [(byte)'$', ..] && !_tables.ContainsKey(Encoding.UTF8.GetString(table));
}
