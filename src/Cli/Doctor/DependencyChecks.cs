using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The doctor's checks of what nodes use outside the cluster. Most findings are notes: the cluster works, and a short
/// outage elsewhere must not change the exit code.
/// </summary>
internal static class DependencyChecks
{
    private const string Advice = "See docs/operate/dependencies.md.";

    internal static IEnumerable<Finding> Of(ExaminedNode node) =>
        from failing in node.Report?.Dependencies ?? []
        select new Finding(
            failing.Name is "audit" or "leaderless" ? Severity.Warning : Severity.Note,
            failing.Name,
            node.Name,
            failing.Problem,
            Advice
        );

    /// <summary>Reports the issuers that have an error. A token that may not see them gets no finding.</summary>
    internal static async Task<IEnumerable<Finding>> OfIssuersAsync(
        RaftClusterClient client,
        TimeSpan timeLimit,
        CancellationToken cancellation
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeLimit);
        try
        {
            return from issuer in await client.Issuers.ListAsync(limit.Token)
                where issuer.Error is not null
                let what = RowText.Printable($"{issuer.Name}: {issuer.Error}")
                select new Finding(Severity.Note, "issuers", Node: null, what, Advice);
        }
        catch (Exception failed)
            when (failed is RaftClusterException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            return [];
        }
    }
}
