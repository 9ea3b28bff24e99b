using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// Reads a range in key order, one chunk at a time, so that a long response need not be in memory at once. The last
/// chunk has the count.
/// </summary>
internal sealed class RangeParts : IDisposable
{
    /// <summary>The approximate size of a chunk when the response is sent while it is read.</summary>
    public const int PartBytes = 512 << 10;

    /// <summary>How many rows are counted between checks of the clock.</summary>
    private const int CountedAtOnce = 1000;

    private readonly IRowReader _rows;
    private readonly RangeRequest _request;
    private readonly KeyRange _keys;
    private readonly long _revision;
    private IEnumerator<Row> _walk;
    private long _seen;
    private long _shown;

    /// <param name="rows">The view, which has the request's revision.</param>
    /// <param name="request">The request.</param>
    public RangeParts(IRowReader rows, RangeRequest request)
    {
        _rows = rows;
_request = request;
_keys = KeyRanges.Of(request.Key, request.RangeEnd);
        _revision = RangeAnswer.RevisionOf(rows, request);
        _walk = rows.Range(TableNames.KeyValue, _keys, _revision, RangeAnswer.IsDescending(request)).GetEnumerator();
    }

    /// <summary>Whether the last chunk was read.</summary>
    public bool IsDone { get; private set; }

    /// <summary>Reads the next chunk, yielding to other long reads.</summary>
    /// <param name="part">Receives the rows.</param>
    /// <param name="most">The size in bytes at which the chunk is full.</param>
    /// <param name="call">The request, whose budget counts the rows.</param>
    /// <param name="pace">Tracks how long the read has held its thread.</param>
    /// <returns>The rejection if a row got no memory, after which nothing more can be read; otherwise null.</returns>
    public async ValueTask<EtcdStatus?> ReadAsync(RangeResponse part, long most, EtcdCall call, Pace pace)
    {
        var bytes = 0L;
        while (!_request.CountOnly && _walk.MoveNext())
        {
            _seen++;
            if (RangeAnswer.IsWanted(_request, _walk.Current))
            {
                if (_request.Limit > 0 && _shown == _request.Limit)
                {
                    part.More = true;
                    break;
                }

                var row = RangeAnswer.Show(_walk.Current, _request.KeysOnly);
                if (call.Budget.Spend(ResponseMeter.SizeOf(row)) is { } refusal)
                {
                    // No budget covers the rejected row, so drop it before the call waits for a thread.
                    _walk.Dispose();
                    _walk = Enumerable.Empty<Row>().GetEnumerator();
                    return refusal;
                }

                part.Kvs.Add(row);
                (_shown, bytes) = (_shown + 1, bytes + ResponseMeter.SizeOf(row));
                if (bytes >= most)
                {
                    return null;
                }
            }

            if (pace.IsOver)
            {
                await pace.GoOnAsync(_walk.Current.Key.Length + _walk.Current.Value.Length, call.Aborted);
            }
        }

        part.Count = part.More || _request.CountOnly ? await CountAsync(pace, call.Aborted) : _seen;
        IsDone = true;
        return null;
    }

    /// <inheritdoc/>
    public void Dispose() => _walk.Dispose();

    private async ValueTask<long> CountAsync(Pace pace, CancellationToken aborted)
    {
        if (_rows.CountAtOnce(TableNames.KeyValue, _keys, _revision) is { } all)
        {
            return all;
        }

        var keys = _keys;
        long step, count = 0;
        do
        {
            if (pace.IsLate)
            {
                await pace.GoOnAsync(aborted);
            }

            step = _rows.Count(TableNames.KeyValue, ref keys, _revision, CountedAtOnce);
            count += step;
        }
        while (step == CountedAtOnce);

        return count;
    }
}
