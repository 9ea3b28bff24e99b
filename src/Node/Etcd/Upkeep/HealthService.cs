using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;
using ServingStatus = RaftCluster.Node.Etcd.Messages.HealthCheckResponse.Types.ServingStatus;

namespace RaftCluster.Node.Etcd.Upkeep;

/// <summary>
/// gRPC's own service <c>Health</c>, which probes and balancers ask (grpc/grpc, doc/health-checking.md).
/// </summary>
/// <param name="api">What the node consists of.</param>
internal sealed class HealthService(NodeServices api)
{
    private static readonly EtcdStatus _unknown = new(StatusCode.NotFound, "unknown service");
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);

    // As in etcd, a node without a leader serves: a probe must not restart it for the others' outage.
    private ServingStatus Now => api.Health.IsStopping ? ServingStatus.NotServing : ServingStatus.Serving;

    /// <summary>Tells whether this node serves. It has one state for all services, whose name is empty.</summary>
    public ValueTask<Reply> CheckAsync(EtcdCall call, HealthCheckRequest request) =>
        new(request.Service.Length > 0 ? _unknown : Reply.Of(new HealthCheckResponse { Status = Now }));

    /// <summary>Tells it now, and whenever it changes.</summary>
    public async ValueTask<EtcdStatus> WatchAsync(EtcdCall call, IEtcdStream stream)
    {
        var (isKnown, fault) = await ReadServiceAsync(call, stream);
        if (fault is not null)
        {
            return fault;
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

    /// <summary>Keeps nothing of the request, whose name may be long.</summary>
    private static async ValueTask<(bool IsKnown, EtcdStatus? Fault)> ReadServiceAsync(
        EtcdCall call, IEtcdStream stream)
    {
        var (request, fault) = await stream.ReadAsync(HealthCheckRequest.Parser, call.Aborted);
        return request is null ? (false, fault ?? EtcdStatus.NoMessage) : (request.Service.Length == 0, null);
    }

    /// <summary>
    /// The server would keep what a client sends on, up to the stream's window, and this needs no token.
    /// </summary>
    private static async Task DiscardAsync(IEtcdStream stream, CancellationToken end)
    {
        try
        {
            // A read gives the memory of the message before it back.
            _ = await stream.ReadAsync(HealthCheckRequest.Parser, end);
            await stream.EndReadingAsync(end);
        }
        catch (Exception left) when (left is IOException or OperationCanceledException)
        {
            // The other task learns of it by itself.
        }
    }

    private async ValueTask<EtcdStatus> ReportAsync(EtcdCall call, IEtcdStream stream, bool isKnown)
    {
        var told = ServingStatus.Unknown;
        while (true)
        {
            var now = isKnown ? Now : ServingStatus.ServiceUnknown;
            if (now != told)
            {
                await stream.WriteAsync(new HealthCheckResponse { Status = now });
                told = now;
            }

            if (api.Health.IsStopping)
            {
                return EtcdStatus.Stopped;
            }

            await Task.Delay(_period, api.Time, call.Aborted);
        }
    }
}
