using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Reads a key range of the etcd cluster that is being imported, in pages, adapting the page size to the size of the
/// rows.
/// </summary>
internal sealed class EtcdPages(EtcdNodes nodes)
{
    private const long MaxRows = 5_000;
    private const long TargetBytes = 2 << 20;

    private long _nextPageRows = 500;

    internal async Task<RangeResponse> ReadAsync(EtcdRange range, CancellationToken stop)
    {
        while (true)
        {
            var request = new RangeRequest
            {
                Key = range.Start,
                RangeEnd = range.End,
                Limit = Volatile.Read(ref _nextPageRows),
            };
            try
            {
                var page = await nodes.CallAsync(
                    (invoker, options) => new KV.KVClient(invoker).RangeAsync(request, options),
                    stop
                );
                if (page.Kvs.Count > 0)
                {
                    // Aim at the target size, but at most double the limit, because later rows may be larger.
                    var bytesPerRow = (page.CalculateSize() / page.Kvs.Count) + 1;
                    var nextLimit = Math.Min(TargetBytes / bytesPerRow, 2 * request.Limit);
                    Volatile.Write(ref _nextPageRows, Math.Clamp(nextLimit, 1, MaxRows));
                }

                return page;
            }
            catch (RpcException tooLong) when (tooLong.StatusCode == StatusCode.ResourceExhausted && request.Limit > 1)
            {
                // The page exceeded gRPC's maximum message size. Retry with far fewer rows.
                Volatile.Write(ref _nextPageRows, Math.Max(1, request.Limit / 8));
            }
        }
    }

    /// <summary>
    /// Returns the part of a range after a page; null if nothing remains. It starts at the page's last key plus a zero
    /// byte, which is the next possible key.
    /// </summary>
    internal static EtcdRange? Remaining(EtcdRange range, RangeResponse page) =>
        page.More ? range with { Start = ByteString.CopyFrom([.. page.Kvs[^1].Key.Span, 0]) } : null;

    /// <summary>How many rows a range has, and the newest revision.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="revision">The revision to count at; 0 for the current one.</param>
    /// <param name="stop">Cancels the call.</param>
    internal Task<RangeResponse> CountAsync(EtcdRange range, long revision, CancellationToken stop) =>
        nodes.CallAsync(
            (invoker, options) =>
                new KV.KVClient(invoker).RangeAsync(
                    new RangeRequest
                    {
                        Key = range.Start,
                        RangeEnd = range.End,
                        Revision = revision,
                        CountOnly = true,
                    },
                    options
                ),
            stop
        );

    /// <summary>The cluster's newest revision, as a majority confirms it.</summary>
    internal async Task<ResponseHeader> ReadHeaderAsync(EtcdRange range, CancellationToken stop)
    {
        // Only the response's header is needed, so this is the cheapest read: a count of one key.
        var request = new RangeRequest { Key = range.Start, CountOnly = true };
        return (
            await nodes.CallAsync((invoker, options) => new KV.KVClient(invoker).RangeAsync(request, options), stop)
        ).Header;
    }
}
