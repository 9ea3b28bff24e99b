using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using ServingStatus = RaftCluster.Node.Features.Etcd.Messages.HealthCheckResponse.Types.ServingStatus;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// The standard gRPC <c>Health</c> service, which probes and load balancers call (grpc/grpc, doc/health-checking.md).
/// </summary>
internal sealed class HealthService(NodeServices api)
{
    private static readonly EtcdStatus _unknown = new(StatusCode.NotFound, "unknown service");
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);

    // As in etcd, a node without a leader counts as serving, so that a probe does not restart it when other nodes are
    // down.
    private ServingStatus CurrentStatus =>
        api.Health.IsStopping || api.IsWithdrawn() ? ServingStatus.NotServing : ServingStatus.Serving;

    /// <summary>
    /// Reports whether this node is serving. There is one state for all services, under the empty name.
    /// </summary>
    public ValueTask<Reply> CheckAsync(EtcdCall call, HealthCheckRequest request) =>
        new(request.Service.Length > 0 ? _unknown : Reply.Of(new HealthCheckResponse { Status = CurrentStatus }));

    /// <summary>Sends the state now, and whenever it changes.</summary>
    public async ValueTask<EtcdStatus> WatchAsync(EtcdCall call, IEtcdStream stream)
    {
        var (isKnown, error) = await ReadServiceAsync(call, stream);
        if (error is not null)
        {
            return error;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        var discarding = DiscardAsync(stream, end.Token);
        try
        {
            return await ReportAsync(call, stream, isKnown);
        }
        finally
        {
            await end.CancelAsync();
            await discarding;
        }
    }

    /// <summary>Reads the request without retaining it, because its service name may be long.</summary>
    private static async ValueTask<(bool IsKnown, EtcdStatus? Fault)> ReadServiceAsync(
        EtcdCall call,
        IEtcdStream stream
    )
    {
        var (request, error) = await stream.ReadAsync(HealthCheckRequest.Parser, call.Aborted);
        return request is null ? (false, error ?? EtcdStatus.NoMessage) : (request.Service.Length == 0, null);
    }

    /// <summary>
    /// Discards further messages. Kestrel would otherwise buffer them up to the stream's window, and because
    /// <c>Watch</c> needs no token, anybody could use up memory that way.
    /// </summary>
    private static async Task DiscardAsync(IEtcdStream stream, CancellationToken end)
    {
        try
        {
            // A read releases the memory of the previous message.
            _ = await stream.ReadAsync(HealthCheckRequest.Parser, end);
            await stream.EndReadingAsync(end);
        }
        catch (Exception left) when (left is IOException or OperationCanceledException)
        {
            // The reporting task notices the end by itself.
        }
    }

    private async ValueTask<EtcdStatus> ReportAsync(EtcdCall call, IEtcdStream stream, bool isKnown)
    {
        var lastSent = ServingStatus.Unknown;
        while (true)
        {
            var now = isKnown ? CurrentStatus : ServingStatus.ServiceUnknown;
            if (now != lastSent)
            {
                await stream.WriteAsync(new HealthCheckResponse { Status = now });
                lastSent = now;
            }

            if (api.Health.IsStopping)
            {
                return EtcdStatus.Stopped;
            }

            await Task.Delay(_period, api.Time, call.Aborted);
        }
    }
}
