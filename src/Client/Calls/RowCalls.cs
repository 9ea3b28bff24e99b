using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;

namespace RaftCluster.Client;

/// <summary>
/// Implements the row operations for one table. The built-in <c>kv</c> and other tables differ only in their path.
/// </summary>
/// <param name="name">The first part of the operations' names in traces: <c>kv</c> or <c>rows</c>.</param>
/// <param name="path">The URL path of the table's rows.</param>
/// <param name="dispatcher">
/// Sends a call, with retries. It throws for errors, but returns a 404 or a 412 that is an ordinary result.
/// </param>
/// <param name="requests">Builds the calls.</param>
internal sealed class RowCalls(string name, string path, Dispatcher dispatcher, Requests requests)
{
    // Whether this is kv, whose keys may be any bytes, and longer than those of other tables.
    private readonly bool _isOpaque = path == "/v1/kv";

    internal static RowCalls OfKv(Dispatcher sender, Requests builder) => new("kv", "/v1/kv", sender, builder);

    internal async Task<GetResult> GetAsync(string key, ReadOptions? options, CancellationToken cancellation)
    {
        options ??= ReadOptions.Default;
        var target =
            $"{path}/{KeyPath.Encode(key, _isOpaque)}" + (options.Revision is { } at ? $"?rev={Text(at)}" : "");
        var response = await dispatcher.SendAsync(
            requests.Read($"{name}.get", target, options, ofRows: true),
            cancellation
        );
        if (IsAbsent(response))
        {
            return new GetResult(Row: null, response.Headers.Source) { Context = response.Headers.Context };
        }

        var row = new Row(
            key,
            response.Body,
            response.Headers.ContentType,
            response.Headers.ETag ?? throw Requests.Malformed("an ETag"),
            response.Headers.Version ?? throw Requests.Malformed("Raft-Version"),
            Created: null
        )
        {
            Lease = response.Headers.Lease,
            TimeLeft = response.Headers.TimeLeft,
        };
        return new GetResult(
            row with
            {
                Context = response.Headers.Context,
                Conflicts = response.Headers.Conflicts,
            },
            response.Headers.Source
        )
        {
            Context = response.Headers.Context,
        };
    }

    internal async Task<PutResult> PutAsync(
        string key,
        ReadOnlyMemory<byte> value,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        options ??= WriteOptions.Default;
        if (options is { TimeToLive: not null, Lease: not null })
        {
            throw new ArgumentException("A row can have a time to live or a lease, not both.", nameof(options));
        }

        var query = options switch
        {
            { TimeToLive: { } time } => TtlQuery(time),
            { Lease: { } lease } => $"?lease={Text(lease)}",
            _ => "",
        };
        var target = $"{path}/{KeyPath.Encode(key, _isOpaque)}" + query;
        if (options.IsImport)
        {
            target += target.Contains('?', StringComparison.Ordinal) ? "&import=true" : "?import=true";
        }

        var call = requests.Write($"{name}.put", HttpMethod.Put, target, value, options);
        if (CanBatch(options) && value.Length <= WriteBatcher.MaxValueLength)
        {
            // This lets the dispatcher send the write in one request with others.
            call = call with
            {
                BatchItem = new BatchedWrite("put", key, value, call.ContentType),
            };
        }

        var response = await dispatcher.SendAsync(call, cancellation);
        ThrowIfRejected(response, key, options);
        return Written(response);
    }

    internal async Task<PutResult> PatchAsync(
        string key,
        ReadOnlyMemory<byte> patch,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        // A patch may set a TTL, which goes into the query, but no lease. So the TTL is hidden from RequireNoExpiry
        // below, which then rejects only a lease.
        options = (options ?? WriteOptions.Default) with
        {
            ContentType = "application/merge-patch+json",
        };
        var target = $"{path}/{KeyPath.Encode(key, _isOpaque)}{TtlQuery(options.TimeToLive)}";
        var call = requests.Write(
            $"{name}.patch",
            HttpMethod.Patch,
            target,
            patch,
            RequireNoExpiry(options with { TimeToLive = null })
        );
        var response = await dispatcher.SendAsync(call, cancellation);
        ThrowIfRejected(response, key, options);
        if (!IsAbsent(response))
        {
            return Written(response);
        }

        return requests.ThrowsOnRejection(options)
            ? throw new WriteRefusedException($"There is no row '{key}' to patch.", currentRevision: null)
            : new PutResult.NotFound { Replayed = response.Headers.Replayed };
    }

    internal async Task<InsertResult> InsertAsync(
        ReadOnlyMemory<byte> value,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        options = (options ?? WriteOptions.Default).AtLeastQuorum();
        var call = requests.Write($"{name}.insert", HttpMethod.Post, path, value, RequireNoExpiry(options));
        var response = await dispatcher.SendAsync(call, cancellation);
        // An insert creates its row, so the missing thing is the table.
        if (response.Status is HttpStatusCode.NotFound)
        {
            throw new RaftClusterException(response.Failure with { Outcome = Outcome.NotApplied }, endpoint: null);
        }

        var body = Requests.Body(response, ClientJson.Default.InsertBody, Outcome.Applied);
        return new InsertResult(body.Key, body.Revision, body.Version)
        {
            Replayed = response.Headers.Replayed,
            Copies = response.Headers.Copies,
        };
    }

    internal Task<DeleteResult> DeleteAsync(string key, WriteOptions? options, CancellationToken cancellation) =>
        DeleteTargetAsync($"{path}/{KeyPath.Encode(key, _isOpaque)}", key, options, cancellation);

    internal Task<DeleteResult> DeletePrefixAsync(string prefix, WriteOptions? options, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        return prefix.Length == 0
            ? throw new ArgumentException(Prefixes.EmptyInDelete, nameof(prefix))
            : DeleteTargetAsync($"{path}?prefix={KeyText.Escape(prefix)}", key: null, options, cancellation);
    }

    internal Task<DeleteResult> DeleteAllAsync(WriteOptions? options, CancellationToken cancellation) =>
        DeleteTargetAsync($"{path}?prefix=&all=true", key: null, options, cancellation);

    /// <summary>
    /// Lists a range page by page. Unless the query has a page size, that adapts to the size of the rows.
    /// </summary>
    internal async IAsyncEnumerable<Row> ListAsync(
        RangeQuery query,
        ReadOptions? options,
        [EnumeratorCancellation] CancellationToken cancellation
    )
    {
        ArgumentNullException.ThrowIfNull(query);
        var left = query.Limit ?? long.MaxValue;
        var sizes = new PageSizes(query.PageSize);
        var owner = dispatcher.GetOwner();
        string? after = null;
        while (left > 0)
        {
            RangePage page;
            try
            {
                (page, var bytes) = await ReadPageAsync(
                    query with
                    {
                        PageSize = sizes.Next,
                        Limit = query.Limit is null ? null : left,
                    },
                    after,
                    options,
                    sizes.Max,
                    owner,
                    cancellation
                );
                sizes.RecordPage(page.Rows.Count, bytes);
            }
            catch (ResponseTooLongException)
            {
                // Request the same page again, with fewer rows.
                sizes.WasTooLong();
                continue;
            }

            foreach (var row in page.Rows)
            {
                yield return row;
                if (--left == 0)
                {
                    yield break;
                }
            }

            after = page.Next;
            if (after is null)
            {
                yield break;
            }
        }
    }

    internal async Task<RangePage> ListPageAsync(
        RangeQuery query,
        string? after,
        ReadOptions? options,
        CancellationToken cancellation
    ) => (await ReadPageAsync(query, after, options, maxResponseBytes: null, owner: null, cancellation)).Page;

    private async Task<(RangePage Page, int Bytes)> ReadPageAsync(
        RangeQuery query,
        string? after,
        ReadOptions? options,
        int? maxResponseBytes,
        CallOwner? owner,
        CancellationToken cancellation
    )
    {
        ArgumentNullException.ThrowIfNull(query);
        options ??= ReadOptions.Default;
        var target = RangeTarget.Page(path, query, after, options.Revision);
        var response = await dispatcher.SendAsync(
            requests.Read($"{name}.list", target, options, ofRows: true) with
            {
                MaxResponse = maxResponseBytes,
                Owner = owner,
                MayScan = !query.Where.IsDefaultOrEmpty || query.Sort is not null,
            },
            cancellation
        );
        var body = ListBody(response);
        var rows = Array.ConvertAll(body.Items ?? [], item => item.ToRow(response.Body));
        var page = new RangePage(body.Revision, rows, body.Next, response.Headers.Source);
        return (page with { Scanned = response.Headers.Scanned }, response.Body.Length);
    }

    internal async Task<long> CountAsync(RangeQuery query, ReadOptions? options, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(query);
        options ??= ReadOptions.Default;
        var target = RangeTarget.Count(path, query, options.Revision);
        var call = requests.Read($"{name}.count", target, options, ofRows: true) with
        {
            MayScan = !query.Where.IsDefaultOrEmpty,
        };
        var response = await dispatcher.SendAsync(call, cancellation);
        return ListBody(response).Count ?? throw Requests.Malformed("a count");
    }

    // Deletes one row, or the rows of a prefix if the key is null.
    private async Task<DeleteResult> DeleteTargetAsync(
        string target,
        string? key,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        options = RequireNoExpiry(options ?? WriteOptions.Default);
        var call = requests.Write($"{name}.delete", HttpMethod.Delete, target, body: default, options);
        if (key is not null && CanBatch(options))
        {
            call = call with { BatchItem = new BatchedWrite("delete", key, Value: default, ContentType: null) };
        }

        var response = await dispatcher.SendAsync(call, cancellation);
        ThrowIfRejected(response, key, options);
        var replayed = response.Headers.Replayed;
        if (IsAbsent(response))
        {
            return new DeleteResult.NotFound { Replayed = replayed };
        }

        switch (response.Status)
        {
            // Copies is the number of replicas, which only a table without a leader reports. Without it, 202 means that
            // only the leader has the write so far. With it, a sloppy write was applied below its quorum.
            case HttpStatusCode.Accepted when response.Headers.Copies is null:
                return new DeleteResult.Accepted { Replayed = replayed };
            case HttpStatusCode.PreconditionFailed:
                return new DeleteResult.Refused(response.Headers.ETag) { Replayed = replayed };
            default:
                var body = Requests.Body(response, ClientJson.Default.DeleteBody, Outcome.Applied);
                return new DeleteResult.Deleted(body.Revision, body.Count)
                {
                    Replayed = replayed,
                    Copies = response.Headers.Copies,
                };
        }
    }

    /// <summary>
    /// Whether a single-row write may be batched. Only plain writes of <c>kv</c> are, with all the options below at
    /// their defaults. Nor may the caller have supplied the idempotency key: a client that does not batch may retry
    /// with it, and the request must then be identical.
    /// </summary>
    private bool CanBatch(WriteOptions options) =>
        dispatcher.Options.GatherWrites
        && name == "kv"
        && options
            is {
                Durability: Durability.Quorum,
                TimeToLive: null,
                Lease: null,
                Fences.IsDefaultOrEmpty: true,
                W: null,
                Sloppy: null,
                Resolve: null,
                IsImport: false,
            }
        && options.When == Precondition.None
        && !options.Idempotency.IsGiven;

    // A failed precondition is an ordinary result, unless the caller has chosen to get exceptions.
    private void ThrowIfRejected(Attempt.Responded response, string? key, WriteOptions options)
    {
        if (response.Status is HttpStatusCode.PreconditionFailed && requests.ThrowsOnRejection(options))
        {
            throw new WriteRefusedException(
                $"The precondition ({options.When}) does not hold for the row '{key}'.",
                response.Headers.ETag
            );
        }
    }

    private static PutResult Written(Attempt.Responded response)
    {
        var replayed = response.Headers.Replayed;
        switch (response.Status)
        {
            // Without a replica count, 202 means that only the leader has the write.
            case HttpStatusCode.Accepted when response.Headers.Copies is null:
                return new PutResult.Accepted { Replayed = replayed };
            case HttpStatusCode.PreconditionFailed:
                return new PutResult.Refused(response.Headers.ETag) { Replayed = replayed };
            case HttpStatusCode.NotFound:
                // A put creates its row, so the missing thing is the table or the lease.
                throw new RaftClusterException(response.Failure with { Outcome = Outcome.NotApplied }, endpoint: null);
            default:
                var body = Requests.Body(response, ClientJson.Default.PutBody, Outcome.Applied);
                // A sloppy write that missed its quorum gets 202 in place of 201, so only the version 1 shows that it
                // has created the row.
                var isNew =
                    response.Status is HttpStatusCode.Created
                    || (response.Status is HttpStatusCode.Accepted && body.Version == 1);
                return new PutResult.Written(body.Revision, body.Version, isNew)
                {
                    Replayed = replayed,
                    Copies = response.Headers.Copies,
                    Context = response.Headers.Context,
                    Conflicts = response.Headers.Conflicts,
                    Sums = body.Sums,
                    CreatedRevision = body.Created,
                };
        }
    }

    /// <summary>Whether there is no such row.</summary>
    /// <exception cref="RaftClusterException">The table does not exist.</exception>
    private static bool IsAbsent(Attempt.Responded response) =>
        response switch
        {
            { Status: not HttpStatusCode.NotFound } => false,
            { Problem.Code: "table-absent" } => throw new RaftClusterException(
                response.Failure with
                {
                    Outcome = Outcome.NotApplied,
                },
                endpoint: null
            ),
            _ => true,
        };

    /// <summary>An empty listing is a 200, so a 404 means that the table does not exist.</summary>
    private static RangeBody ListBody(Attempt.Responded response) =>
        response.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(response.Failure, endpoint: null)
            : Requests.Body(response, ClientJson.Default.RangeBody);

    private static WriteOptions RequireNoExpiry(WriteOptions options) =>
        options is { TimeToLive: null, Lease: null }
            ? options
            : throw new ArgumentException(
                "Only a put can set a lease, and only a put or a patch a time to live.",
                nameof(options)
            );

    private static string TtlQuery(TimeSpan? time) =>
        time is not { } ttl ? "" : $"?ttl={(ttl == Timeout.InfiniteTimeSpan ? "never" : WireNames.Of(ttl))}";

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
}
