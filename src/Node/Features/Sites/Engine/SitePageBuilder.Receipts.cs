using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <content>The part of the page builder that adds the <see cref="Receipt"/> of a transaction.</content>
internal sealed partial class SitePageBuilder
{
    private void AddReceipt(IChangeIterator transaction, bool withResults)
    {
        if (_rows.FindSharedOutcome(transaction.Time, transaction.Revision) is { } stored)
        {
            var receipt = Receipt.Of(stored);
            var record = (withResults ? receipt : receipt.WithoutResults()).ForPage();
            new SiteChange(SiteChangeKind.Receipt, Table: "", record).WriteTo(_changes);
        }
    }

    private bool IsOtherTable(ReadOnlySpan<byte> table) =>
        table is not [(byte)'$', ..] && !_tables.ContainsKey(Encoding.UTF8.GetString(table));
}
