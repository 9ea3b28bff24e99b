using System.Net.Sockets;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <content>
/// The forwarder is this node's HTTP client (<c>_http</c>) for other members. This part probes their HTTP ports in the
/// background: to keep a connection open to each, and to notice when the leader is unreachable. <c>_node</c> is this
/// node's id, and <c>_stopping</c> is cancelled when the forwarder is disposed.
/// </content>
internal sealed partial class Forwarder
{
    private static readonly TimeSpan _probeInterval = TimeSpan.FromSeconds(2);

    /// <summary>Longer than the keep-alive pings of HTTP/2 need to detect a dead connection.</summary>
    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(15);

    /// <summary>Starts probing the leader's HTTP port, until this is disposed.</summary>
    public LeaderApiWatch Watch(IClusterStatus cluster, ILogger log)
    {
        var watch = new LeaderApiWatch(
            () => cluster.Status.Leader is { } leader && leader.Id != _node ? leader : null,
            (leader, end) => ProbeAsync(leader, _probeTimeout, end),
            log
        );
        BackgroundTasks.Start("reach of the leader's HTTP port", end => watch.RunAsync(_time, end), _stopping.Token);
        return watch;
    }

    /// <summary>Probes a node's HTTP port.</summary>
    /// <returns>Why no connection can be made; null otherwise, also when the node is only slow.</returns>
    internal async Task<string?> ProbeAsync(Member member, TimeSpan timeLimit, CancellationToken end)
    {
        try
        {
            using var request = CreateRequest(HttpMethod.Head, new Uri(_security.AddressOf(member.Url), "/livez"));
            // Send the headers of a forwarded write, so that the other node's JIT compiles the code for them before the
            // first real write.
            request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(_probeInterval));
            request.Headers.TryAddWithoutValidation(HeaderNames.ForwardedBy, _node);
            using var limit = new TimeLimit(timeLimit, _time, end);
            using var response = await _http.SendAsync(request, limit.Token);
            return null;
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or IOException or ObjectDisposedException
                || (exception is OperationCanceledException && !end.IsCancellationRequested)
            )
        {
            return ConnectFailureOf(exception);
        }
    }

    /// <summary>
    /// Keeps a connection open to a node that may become the leader, so that the first write after an election need not
    /// wait for one.
    /// </summary>
    private async Task KeepConnectedAsync(Member member, CancellationToken end)
    {
        try
        {
            while (true)
            {
                _ = await ProbeAsync(member, _probeInterval, end);
                await SharedTimer.DelayAsync(_probeInterval, _time, end);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // This node is stopping.
        }
    }

    /// <summary>Why no connection could be made; null for a failure of another kind.</summary>
    private static string? ConnectFailureOf(Exception exception) =>
        exception switch
        {
            HttpRequestException
            {
                HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError,
            } => exception.Message,
            // This is how SocketsHttpHandler reports that its ConnectTimeout has passed.
            OperationCanceledException { InnerException: TimeoutException timeout } => timeout.Message,
            _ => null,
        };
}
