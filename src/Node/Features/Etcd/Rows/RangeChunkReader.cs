using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// Reads a range in key order, one chunk at a time, so that a long response need not be in memory at once. The last
/// chunk has the count. As in etcd, it also has the last key: Kubernetes rejects "more" in a chunk without keys.
/// </summary>
internal sealed class RangeChunkReader : IDisposable
{
    /// <summary>The approximate size of a chunk when the response is sent while it is read.</summary>
    public const int ChunkBytes = 512 << 10;

    /// <summary>How many rows are counted between checks of the clock.</summary>
    private const int CountBatchSize = 1000;

    private readonly IRowReader _rows;
    private readonly RangeRequest _request;
    private readonly long _revision;
    private KeyRange _keys;
    private IEnumerator<Row> _iterator;

    // How many rows were read, and how many of them were returned. etcd's count ignores the filters and the limit.
    private long _seen;
    private long _returned;

    /// <param name="rows">The view, which has the request's revision.</param>
    public RangeChunkReader(IRowReader rows, RangeRequest request)
    {
        _rows = rows;
        _request = request;
        _keys = KeyRanges.Of(request.Key, request.RangeEnd);
        _revision = RangeResponses.RevisionOf(rows, request);
        _iterator = List();
    }

    public bool IsDone { get; private set; }

    /// <summary>Reads the next chunk, yielding to other long reads.</summary>
    /// <param name="maxBytes">The size in bytes at which the chunk is full.</param>
    /// <param name="call">The request, whose budget counts the rows.</param>
    /// <param name="pace">Tracks how long the read has held its thread.</param>
    /// <returns>The rejection if a row got no memory, after which nothing more can be read; otherwise null.</returns>
    public async ValueTask<EtcdStatus?> ReadAsync(RangeResponse chunk, long maxBytes, EtcdCall call, Pace pace)
    {
        var bytes = 0L;
        while (!_request.CountOnly && _iterator.MoveNext())
        {
            _seen++;
            if (RangeResponses.MatchesFilters(_request, _iterator.Current))
            {
                if (_request.Limit > 0 && _returned == _request.Limit)
                {
                    chunk.More = true;
                    break;
                }

                if (bytes >= maxBytes)
                {
                    UnreadCurrent();
                    return null;
                }

                var row = RangeResponses.ToKeyValue(_iterator.Current, _request.KeysOnly);
                if (call.Budget.Charge(ResponseMeter.SizeOf(row)) is { } rejection)
                {
                    // No budget covers the rejected row, so drop it before the call waits for a thread.
                    _iterator.Dispose();
                    _iterator = Enumerable.Empty<Row>().GetEnumerator();
                    return rejection;
                }

                chunk.Kvs.Add(row);
                _returned++;
                bytes += ResponseMeter.SizeOf(row);
            }

            if (pace.ShouldYield)
            {
                // The argument is the memory that the read holds while it waits: the current row.
                await pace.YieldAsync(_iterator.Current.Key.Length + _iterator.Current.Value.Length, call.Aborted);
            }
        }

        // If the scan has reached the end of the range, it has counted all rows. Otherwise count the rest separately.
        chunk.Count =
            _seen + (chunk.More || _request.CountOnly ? await CountAsync(UnseenKeys(), pace, call.Aborted) : 0);
        IsDone = true;
        return null;
    }

    public void Dispose() => _iterator.Dispose();

    private IEnumerator<Row> List() =>
        _rows.List(TableNames.KeyValue, _keys, _revision, RangeResponses.IsDescending(_request)).GetEnumerator();

    /// <summary>Lets the next chunk read the current row again, because no budget covers it meanwhile.</summary>
    private void UnreadCurrent()
    {
        var key = _iterator.Current.Key;
        _keys = RangeResponses.IsDescending(_request)
            ? _keys with
            {
                End = (byte[])[.. key.Span, 0],
            }
            : _keys with
            {
                Start = key.ToArray(),
            };
        _seen--;
        _iterator.Dispose();
        _iterator = List();
    }

    /// <summary>
    /// The keys behind the last row that was read. Counting all keys would skip the tombstones before the first row a
    /// second time, and those are most of the work at the head of a queue.
    /// </summary>
    private KeyRange UnseenKeys()
    {
        if (_seen == 0)
        {
            return _keys;
        }

        var last = _iterator.Current.Key;
        return RangeResponses.IsDescending(_request)
            ? _keys with
            {
                End = last,
            }
            : _keys with
            {
                Start = (byte[])[.. last.Span, 0],
            };
    }

    /// <summary>Counts rows: from the count index if it is usable, and otherwise in batches.</summary>
    private async ValueTask<long> CountAsync(KeyRange keys, Pace pace, CancellationToken aborted)
    {
        if (_rows.CountFromIndex(TableNames.KeyValue, keys, _revision) is { } all)
        {
            return all;
        }

        // Each batch narrows the keys to those that are not counted yet. A short batch is the last.
        long step;
        long count = 0;
        do
        {
            if (pace.IsLate)
            {
                await pace.YieldAsync(aborted);
            }

            step = _rows.Count(TableNames.KeyValue, ref keys, _revision, CountBatchSize);
            count += step;
        } while (step == CountBatchSize);

        return count;
    }
}
