using Google.Protobuf;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>Builds the response to a range request: it filters, sorts and limits the rows as etcd does.</summary>
internal static class RangeResponses
{
    /// <summary>Validates a request; null if it is valid.</summary>
    public static EtcdStatus? Check(RangeRequest request)
    {
        if (request.Key.IsEmpty)
        {
            return EtcdStatus.EmptyKey;
        }

        if (Enum.IsDefined(request.SortOrder) && Enum.IsDefined(request.SortTarget))
        {
            return null;
        }

        return EtcdStatus.InvalidSort;
    }

    /// <summary>Why rows can't be read at a revision; null when they can. 0 or less means the newest.</summary>
    public static EtcdStatus? CheckRevision(IRowReader rows, long revision)
    {
        if (revision > rows.Position.Revision)
        {
            return EtcdStatus.FutureRevision;
        }

        if (revision > 0 && (revision < rows.OldestRevision || rows.Gaps.Find(revision) is not null))
        {
            return EtcdStatus.Compacted;
        }

        return null;
    }

    public static long RevisionOf(IRowReader rows, RangeRequest request) =>
        request.Revision > 0 ? request.Revision : rows.Position.Revision;

    /// <summary>Reads the single key of a request without <c>range_end</c>.</summary>
    public static void ReadOne(RangeResponse response, IRowReader rows, RangeRequest request)
    {
        if (rows.Get(TableNames.KeyValue, request.Key.Span, RevisionOf(rows, request)) is not { } row)
        {
            return;
        }

        response.Count = 1;
        if (!request.CountOnly && MatchesFilters(request, row))
        {
            response.Kvs.Add(ToKeyValue(row, request.KeysOnly));
        }
    }

    /// <summary>
    /// Reads a complete response. It yields regularly, because consensus runs on the same threads as requests.
    /// </summary>
    /// <returns>The rejection if the call's budget has no memory for it; otherwise null.</returns>
    public static async ValueTask<EtcdStatus?> ReadAsync(
        RangeResponse response,
        IRowReader rows,
        RangeRequest request,
        EtcdCall call,
        Pace pace
    )
    {
        if (pace.IsLate)
        {
            await pace.YieldAsync(call.Aborted);
        }

        if (request.RangeEnd.IsEmpty)
        {
            ReadOne(response, rows, request);
            return call.Budget.Charge(response.Kvs.Sum(ResponseMeter.SizeOf));
        }

        if (!IsInKeyOrder(request))
        {
            return await ReadSortedAsync(response, rows, request, call, pace);
        }

        using var reader = new RangeChunkReader(rows, request);
        return await reader.ReadAsync(response, maxBytes: long.MaxValue, call, pace);
    }

    /// <summary>
    /// Reads a range that is sorted by something other than the key, in two passes. The first scans the range, and
    /// keeps the rows that will be returned: with a limit of 10, the best 10 so far. To save memory it drops their
    /// values, unless it sorts by them. The second pass sorts the kept rows, and reads their values again.
    /// </summary>
    private static async ValueTask<EtcdStatus?> ReadSortedAsync(
        RangeResponse response,
        IRowReader rows,
        RangeRequest request,
        EtcdCall call,
        Pace pace
    )
    {
        var revision = RevisionOf(rows, request);
        var isByValue = request.SortTarget == RangeRequest.Types.SortTarget.Value;
        var order = OrderOf(request);

        // The row that would be returned last is on top, where a better one replaces it.
        var kept = new PriorityQueue<Row, Row>(Comparer<Row>.Create((left, right) => order.Compare(right, left)));
        var keys = KeyRanges.Of(request.Key, request.RangeEnd);
        foreach (var row in rows.List(TableNames.KeyValue, keys, revision, descending: false))
        {
            response.Count++;
            var isMatch = MatchesFilters(request, row);
            var isFull = request.Limit > 0 && kept.Count == request.Limit;
            response.More |= isMatch && isFull;
            var isKept = isMatch && (!isFull || order.Compare(row, kept.Peek()) < 0);
            if (isKept)
            {
                // The key shares its buffer with the value, so copy it, or the value's memory would stay in use.
                var found = isByValue ? row : row with { Key = row.Key.ToArray(), Value = default };
                // With a full queue, the row replaces the worst one, so only the difference is charged.
                if (call.Budget.Charge(SizeOf(found) - (isFull ? SizeOf(kept.Dequeue()) : 0)) is { } rejection)
                {
                    return rejection;
                }

                kept.Enqueue(found, found);
            }

            if (pace.ShouldYield)
            {
                await pace.YieldAsync(row.Key.Length + row.Value.Length, call.Aborted);
            }
        }

        // The second pass.
        foreach (var row in kept.UnorderedItems.Select(static item => item.Element).Order(order))
        {
            var withValue =
                isByValue || request.KeysOnly ? row : rows.Get(TableNames.KeyValue, row.Key.Span, revision)!;
            // Charge only a value that was read just now. The rest of the row was charged above.
            if (call.Budget.Charge(withValue.Value.Length - row.Value.Length) is { } rejection)
            {
                return rejection;
            }

            response.Kvs.Add(ToKeyValue(withValue, request.KeysOnly));
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(call.Aborted);
            }
        }

        return null;
    }

    /// <summary>
    /// Builds a response from rows that were already read in key order: the whole range, or as many as the limit needs.
    /// </summary>
    /// <param name="rows">
    /// The rows. They are in the requested order if <see cref="IsUnfilteredByKey"/> holds, and otherwise in ascending
    /// key order.
    /// </param>
    /// <param name="count">The number of rows in the range; null if <paramref name="rows"/> has all of them.</param>
    public static RangeResponse Of(RangeRequest request, IReadOnlyList<Row> rows, long? count)
    {
        var response = new RangeResponse { Count = count ?? rows.Count };
        if (request.CountOnly)
        {
            return response;
        }

        IEnumerable<Row> matching = IsUnfilteredByKey(request)
            ? rows
            : rows.Where(row => MatchesFilters(request, row)).Order(OrderOf(request));
        foreach (var row in matching)
        {
            if (request.Limit > 0 && response.Kvs.Count == request.Limit)
            {
                response.More = true;
                break;
            }

            response.Kvs.Add(ToKeyValue(row, request.KeysOnly));
        }

        return response;
    }

    /// <summary>
    /// Whether the request sorts by key and has no filter, so that only the returned rows need to be read.
    /// </summary>
    public static bool IsUnfilteredByKey(RangeRequest request) =>
        (request.SortTarget == RangeRequest.Types.SortTarget.Key)
        && request is { MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0 };

    /// <summary>Whether the response needs no sorting, though it may filter rows.</summary>
    public static bool IsInKeyOrder(RangeRequest request) =>
        request.CountOnly || request.SortTarget == RangeRequest.Types.SortTarget.Key;

    public static bool IsDescending(RangeRequest request) => request.SortOrder == RangeRequest.Types.SortOrder.Descend;

    /// <summary>
    /// Converts a row to etcd's message. A key without its value is copied, because it shares its buffer with the
    /// value.
    /// </summary>
    public static KeyValue ToKeyValue(Row row, bool keysOnly = false) =>
        new()
        {
            Key = keysOnly ? ByteString.CopyFrom(row.Key.Span) : UnsafeByteOperations.UnsafeWrap(row.Key),
            Value = keysOnly ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(row.Value),
            CreateRevision = row.Created,
            ModRevision = row.Revision,
            Version = row.Version,
            Lease = row.Lease,
        };

    /// <summary>Whether a row passes the request's revision filters. A bound of 0 means none.</summary>
    public static bool MatchesFilters(RangeRequest request, Row row) =>
        row.Revision >= request.MinModRevision
        && (request.MaxModRevision == 0 || row.Revision <= request.MaxModRevision)
        && row.Created >= request.MinCreateRevision
        && (request.MaxCreateRevision == 0 || row.Created <= request.MaxCreateRevision);

    private static long SizeOf(Row row) => ResponseMeter.RowCost + row.Key.Length + row.Value.Length;

    /// <summary>The order of the response. Rows that tie are in ascending key order.</summary>
    private static Comparer<Row> OrderOf(RangeRequest request)
    {
        var direction = IsDescending(request) ? -1 : 1;
        return Comparer<Row>.Create(
            (left, right) =>
            {
                var order = request.SortTarget switch
                {
                    RangeRequest.Types.SortTarget.Version => left.Version.CompareTo(right.Version),
                    RangeRequest.Types.SortTarget.Create => left.Created.CompareTo(right.Created),
                    RangeRequest.Types.SortTarget.Mod => left.Revision.CompareTo(right.Revision),
                    RangeRequest.Types.SortTarget.Value => left.Value.Span.SequenceCompareTo(right.Value.Span),
                    _ => left.Key.Span.SequenceCompareTo(right.Key.Span),
                };
                return order == 0 ? left.Key.Span.SequenceCompareTo(right.Key.Span) : order * direction;
            }
        );
    }
}
