using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Watches etcd from a revision on, and buffers the changes. It watches all keys, whatever the prefix, so that the last
/// change's revision shows how far etcd has advanced.
/// </summary>
internal sealed class EtcdWatch : IAsyncDisposable
{
    /// <summary>
    /// The maximum number of bytes to buffer while rows are copied. etcd retains the rest until it is compacted.
    /// </summary>
    private const long MaxBufferedBytes = 64 << 20;

    // The delay before a reconnect, and between checks of a full buffer.
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private readonly EtcdNodes _nodes;

    // How long the watch may fail without any response, before it ends with the error.
    private readonly TimeSpan _timeLimit;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stop;
    private readonly Channel<WatchResponse> _responses = Channel.CreateUnbounded<WatchResponse>();
    private readonly Task _reading;

    // The revision from which to watch after a reconnect.
    private long _next;
    private long _bufferedBytes;

    internal EtcdWatch(EtcdNodes nodes, long from, TimeSpan timeLimit, TimeProvider time, CancellationToken stop)
    {
        _nodes = nodes;
        _next = from;
        _timeLimit = timeLimit;
        _time = time;
        _stop = CancellationTokenSource.CreateLinkedTokenSource(stop);
        _reading = ReadAsync(_stop.Token);
    }

    /// <summary>The buffered responses. The channel completes with the error that ended the watch.</summary>
    internal ChannelReader<WatchResponse> Responses => _responses.Reader;

    internal bool TryRead([NotNullWhen(true)] out WatchResponse? response)
    {
        if (!_responses.Reader.TryRead(out response))
        {
            return false;
        }

        _ = Interlocked.Add(ref _bufferedBytes, -response.CalculateSize());
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _reading;
        _stop.Dispose();
    }

    /// <summary>Buffers etcd's responses, and reconnects after transient failures, until the watch ends.</summary>
    private async Task ReadAsync(CancellationToken stop)
    {
        // The timestamp of the first failure since the last response; null while the watch works.
        long? brokenSince = null;
        while (true)
        {
            try
            {
                using var stream = await _nodes.OpenAsync(
                    (invoker, options) => new Watch.WatchClient(invoker).Watch(options),
                    stop
                );
                await stream.RequestStream.WriteAsync(RequestFrom(_next), stop);
                while (await stream.ResponseStream.MoveNext(stop))
                {
                    var response = stream.ResponseStream.Current;
                    brokenSince = null;
                    if (response.Canceled)
                    {
                        _responses.Writer.Complete(CancellationOf(response));
                        return;
                    }

                    await BufferAsync(response, stop);
                }
            }
            catch (Exception ended)
                when (stop.IsCancellationRequested && ended is RpcException or OperationCanceledException)
            {
                _responses.Writer.Complete(new OperationCanceledException(stop));
                return;
            }
            catch (RpcException failed)
            {
                var needsLogin = failed.StatusCode == StatusCode.Unauthenticated;
                brokenSince ??= _time.GetTimestamp();
                var mayRetry = needsLogin || EtcdNodes.IsTransient(failed);
                if (!mayRetry || _time.GetElapsedTime(brokenSince.Value) >= _timeLimit)
                {
                    _responses.Writer.Complete(EtcdException.Of(_nodes.Name, failed));
                    return;
                }

                if (needsLogin)
                {
                    _nodes.ResetLogin();
                }
                else
                {
                    _nodes.MoveToNextNode();
                }
            }

            await Task.Delay(_pause, _time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static WatchRequest RequestFrom(long revision) =>
        new()
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = EtcdRange.First,
                RangeEnd = EtcdRange.NoEnd,
                StartRevision = revision,
                // Lets etcd split a large revision. Each response but its last then has Fragment set.
                Fragment = true,
            },
        };

    /// <summary>The error for a watch that etcd has cancelled. After a compaction, the import starts over.</summary>
    private Exception CancellationOf(WatchResponse response) =>
        response.CompactRevision > 0
            ? new ResyncRequiredException(
                $"etcd compacted its history up to revision {response.CompactRevision} before it was read"
            )
            : new EtcdException(
                ExitCodes.Rejected,
                "refused",
                $"{_nodes.Name} ended the watch: {response.CancelReason}"
            );

    /// <summary>Adds a response to the buffer, once that has space, and moves the point of a reconnect on.</summary>
    private async Task BufferAsync(WatchResponse response, CancellationToken stop)
    {
        // Responses without events, such as the watch's confirmation, are skipped.
        if (response.Events is not [.., var last])
        {
            return;
        }

        while (Volatile.Read(ref _bufferedBytes) > MaxBufferedBytes)
        {
            await Task.Delay(_pause, _time, stop);
        }

        _ = Interlocked.Add(ref _bufferedBytes, response.CalculateSize());
        await _responses.Writer.WriteAsync(response, stop);

        // A partly received revision is read again after a reconnect.
        _next = response.Fragment ? last.Kv.ModRevision : last.Kv.ModRevision + 1;
    }
}

/// <summary>A range of etcd keys.</summary>
/// <param name="Start">The first key.</param>
/// <param name="End">The exclusive end, or <see cref="NoEnd"/>.</param>
internal readonly record struct EtcdRange(ByteString Start, ByteString End)
{
    /// <summary>The first of all keys: a single zero byte, because etcd has no empty key.</summary>
    internal static readonly ByteString First = ByteString.CopyFrom(0);

    /// <summary>The end of the key space, which etcd also writes as a single zero byte.</summary>
    internal static readonly ByteString NoEnd = ByteString.CopyFrom(0);

    internal static EtcdRange Of(string prefix)
    {
        if (prefix.Length == 0)
        {
            return new EtcdRange(First, NoEnd);
        }

        // UTF-8 never contains 0xFF, so the last byte can always be incremented.
        var end = System.Text.Encoding.UTF8.GetBytes(prefix);
        end[^1]++;
        return new EtcdRange(ByteString.CopyFromUtf8(prefix), ByteString.CopyFrom(end));
    }

    internal bool Has(ByteString key) =>
        key.Span.SequenceCompareTo(Start.Span) >= 0 && (End == NoEnd || key.Span.SequenceCompareTo(End.Span) < 0);
}
