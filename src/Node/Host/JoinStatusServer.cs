using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Host;

/// <summary>
/// A temporary HTTP server for a node that waits to join. It reports that the node is alive, so that no supervisor
/// kills it. A read replica also tells Prometheus what it is. All other requests are rejected.
/// </summary>
internal sealed partial class JoinStatusServer(NodeOptions options, TimeProvider time) : IDisposable
{
    private ApiListener? _listener;

    /// <summary>The latest reason for waiting; null before the first.</summary>
    public string? Reason { get; private set; }

    /// <summary>
    /// Sets the reason, and starts the server on the first call. If the address can't be listened on, the node reports
    /// that after it has joined.
    /// </summary>
    public async Task SetReasonAsync(string reason)
    {
        var isFirst = Reason is null;
        Reason = reason;
        if (!isFirst)
        {
            return;
        }

        try
        {
            _listener = await ApiListener.StartAsync(
                options.HttpEndPoint,
                (http, _) => RespondAsync(http),
                NullLoggerFactory.Instance,
                time,
                new NodeConnections(
                    ConnectionLimits.OfProcess(options.MaxConnections),
                    NullLoggerFactory.Instance,
                    time
                ).Http,
                options.Security.Certificates?.ForClients
            );
        }
        catch (Exception bindError) when (bindError is IOException or SocketException or ArgumentException)
        {
            // Keep waiting without the server.
        }
    }

    /// <summary>Sets and logs the reason, if it has changed.</summary>
    public async Task ReportAsync(string reason, ILogger log)
    {
        if (reason != Reason)
        {
            await SetReasonAsync(reason);
            LogNotNow(log, options.Node, reason);
        }
    }

    public void Dispose() => _listener?.Dispose();

    private async Task RespondAsync(HttpContext context)
    {
        var path = context.Request.Path.Value;
        var response = context.Response;
        var isLiveness = path == "/livez";
        var why = $"this node is waiting to join the cluster: {Reason}";
        response.Headers[HeaderNames.Node] = options.Node;
        response.Headers.CacheControl = "no-store";
        if (options.Replica && path == "/metrics")
        {
            // A failed scrape would fire the critical alert for a lost voter. No token can be checked before the join,
            // so the page has only these constants.
            response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
            await response.WriteAsync(
                $"{Series.IsReplica.Name} 1\n{Series.HasLeader.Name} 0\n",
                context.RequestAborted
            );
            return;
        }

        response.StatusCode = isLiveness ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        if (!isLiveness)
        {
            response.Headers.RetryAfter = "1";
        }

        var isProbe = isLiveness || path == "/readyz";
        response.ContentType = isProbe ? "text/plain; charset=utf-8" : "application/problem+json";
        var body = path switch
        {
            "/livez" => "ok\n"u8.ToArray(),
            "/readyz" => Encoding.UTF8.GetBytes($"[-]joined: {why}\nreadyz failed\n"),
            _ => ProblemJson(response.StatusCode, why),
        };
        await response.Body.WriteAsync(body, context.RequestAborted);
    }

    /// <summary>The body of a retryable rejection, in the form that the node's real API uses.</summary>
    private static byte[] ProblemJson(int status, string why) =>
        JsonText.Write(json =>
        {
            var (code, title) = HttpCodes.Text(ProblemCode.NotCaughtUp);
            json.WriteStartObject();
            json.WriteString("type", $"/problems/{code}");
            json.WriteString("title", title);
            json.WriteNumber("status", status);
            json.WriteString("detail", why);
            json.WriteString("code", code);
            json.WriteString("outcome", HttpCodes.Text(ProblemOutcome.NotApplied));
            json.WriteBoolean("retryable", true);
            json.WriteEndObject();
        });

    [LoggerMessage(11, LogLevel.Warning, "node {Node} could not join yet, and keeps trying: {Reason}")]
    private static partial void LogNotNow(ILogger log, string node, string reason);
}
