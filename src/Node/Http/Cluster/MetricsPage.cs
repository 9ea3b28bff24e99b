using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /metrics</c>: this node's metrics for Prometheus. It works in any state of the cluster.</summary>
internal static class MetricsPage
{
    private const string OpenMetrics = "application/openmetrics-text";

    public static async ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            await call.RejectAsync(problem);
            return;
        }

        var isOpenMetrics = AcceptHeader.Prefers(call.Request, OpenMetrics, usual: "text/plain");
        // Collect the complete page before sending any of it, so that a failure gives an error and not half a page.
        using var page = new MemoryStream();
        // Only one request collects at a time, and waiting tokens take turns. Callers without a token share one name.
        using (await call.Api.ScrapeQueue.AcquireAsync(call.Caller?.Name ?? "", cost: 1, call.Aborted))
        {
            page.Capacity = 64 << 10;
            await call.Api.Diagnosis.Metrics.WriteAsync(page, isOpenMetrics, call.Aborted);
        }

        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = NodeMetrics.ContentType(isOpenMetrics);
        CacheHeaders.ForbidStoring(call.Response);
        await call.EndAsync(page.GetBuffer().AsSpan(0, (int)page.Length));
    }
}
