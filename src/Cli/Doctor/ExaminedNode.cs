using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>What the doctor collected from one node.</summary>
/// <param name="View">Its view of the cluster.</param>
/// <param name="Report">The node's report; null if it sent none, or its version has none.</param>
/// <param name="ClockOffsetMs">By how many milliseconds its clock is ahead of this machine's.</param>
/// <param name="UncertaintyMs">The uncertainty of the clock offset: half of the request's round trip.</param>
internal sealed record ExaminedNode(NodeView View, NodeReport? Report, double ClockOffsetMs, double UncertaintyMs)
{
    internal string Name => View.Id ?? View.Url.Authority;

    /// <summary>Fetches a node's report, and estimates its clock offset.</summary>
    internal static async Task<ExaminedNode> QueryAsync(
        RaftClusterClient client,
        NodeView view,
        TimeSpan timeLimit,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (view.Status is null)
        {
            // The node gave no status, so it would give no report either.
            return WithoutReport(view);
        }

        ExaminedNode? best = null;
        // The fastest of several responses gives the best clock estimate. The first may have had to connect.
        for (var tries = 0; tries < 3; tries++)
        {
            try
            {
                var before = time.GetUtcNow();
                var begun = time.GetTimestamp();
                var report = await client.GetNodeReportAsync(view.Url, timeLimit, cancellation);
                // Assume that the node read its clock in the middle of the round trip.
                var halfRoundTrip = time.GetElapsedTime(begun) / 2;
                var uncertainty = halfRoundTrip.TotalMilliseconds;
                if (best is null || uncertainty < best.UncertaintyMs)
                {
                    best = new ExaminedNode(
                        view,
                        report,
                        (report.Now - (before + halfRoundTrip)).TotalMilliseconds,
                        uncertainty
                    );
                }
            }
            catch (RaftClusterException)
            {
                // The node sent its view but no report: it is an older version, or has just stopped.
                break;
            }
        }

        return best ?? WithoutReport(view);
    }

    private static ExaminedNode WithoutReport(NodeView view) =>
        new(view, Report: null, ClockOffsetMs: 0, UncertaintyMs: 0);
}
