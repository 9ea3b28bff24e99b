using System.Buffers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>PUT</c>, <c>PATCH</c>, <c>DELETE</c> of one row, and <c>POST</c> of a new one.</summary>
internal static class WriteRow
{
    private static readonly string[] _leaseParameters = ["ttl", "lease"];

    /// <summary>
    /// Writes a row: the body is its value. The flag <c>import</c> marks a row from an export, which may be larger than
    /// usual.
    /// </summary>
    public static ValueTask PutAsync(Call call)
    {
        var problem = TablePath.ReadForWriting(call, out var table);
        byte[] key = [];
        LeaseChoice lease = default;
        var isImport = false;
        problem ??=
            Routes.ReadKey(call, out key) ?? call.Query.TakeFlag("import", out isImport) ?? ReadLease(call, out lease);
        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        if (TableNames.HasObjects(table))
        {
            return PutJsonAsync(call, table, key, lease, isImport);
        }

        return PutValueAsync(call, table, key, lease, isImport);
    }

    /// <summary>Inserts a row under a generated key: the body is its value.</summary>
    public static ValueTask PostAsync(Call call)
    {
        LeaseChoice lease = default;
        var problem = TablePath.ReadForWriting(call, out var table) ?? ReadLease(call, out lease);
        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        if (TableNames.HasObjects(table))
        {
            return PostJsonAsync(call, table, lease);
        }

        return PostValueAsync(call, table, lease);
    }

    /// <summary>Merges the body into a row, or moves its expiry.</summary>
    public static ValueTask PatchAsync(Call call) => call.Query.Has("ttl") ? TouchAsync(call) : MergeAsync(call);

    /// <summary>Moves a row's expiry, and keeps its value.</summary>
    public static ValueTask TouchAsync(Call call)
    {
        var problem = TablePath.ReadForWriting(call, out var table);
        byte[] key = [];
        var ttlMs = 0L;
        var ttl = call.Query.Take("ttl");
        problem ??= Routes.ReadKey(call, out key) ?? call.Query.RejectUnknown("ttl");
        problem ??= ttl switch
        {
            null => Problem.Malformed(
                "ttl",
                "ttl is missing: this PATCH changes when the row expires, so it needs a parameter such as ?ttl=30m"
            ),
            _ when RequestBody.IsIn(call) => Problem.Malformed(
                "ttl",
                "a PATCH can have both a ttl and a body only in a leaderless table: omit one, or PUT the row"
            ),
            "never" => null,
            _ => LeaseChecks.ReadRowTtl(ttl, out ttlMs),
        };
        return problem is not null
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new RowTouch(table, key, ttlMs), body: default);
    }

    private static async ValueTask MergeAsync(Call call)
    {
        var problem = TablePath.ReadForWriting(call, out var table);
        byte[] key = [];
        problem ??= Routes.ReadKey(call, out key) ?? call.Query.RejectUnknown();
        var max = call.Api.Options.MaxValue;
        using var request = await JsonRequest.ReadOrRejectAsync(
            call,
            problem,
            max,
            JsonRequest.PatchTypes,
            requiresType: true
        );
        if (request is not null)
        {
            await WritePath.RunAsync(call, new RowPatch(table, key, request.Json), request.Body);
        }
    }

    public static ValueTask DeleteAsync(Call call)
    {
        var problem = TablePath.ReadForWriting(call, out var table);
        byte[] key = [];
        problem ??= Routes.ReadKey(call, out key) ?? call.Query.RejectUnknown();
        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        return WritePath.RunAsync(call, TableRowDelete.Of(table, key, call.Options.When), body: default);
    }

    /// <summary>Puts a row of <c>kv</c>, whose value is any bytes. The rows of other tables are JSON objects.</summary>
    private static async ValueTask PutValueAsync(Call call, string table, byte[] key, LeaseChoice lease, bool isImport)
    {
        var (problem, value) = await ReadValueAsync(call, isImport);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        var type = call.Request.ContentType;
        if (lease != default || type == UntypedPut.Form)
        {
            // These writes are encoded later, so they need their own copy of the value.
            var copy = value.ToArray();
            call.Request.BodyReader.AdvanceTo(value.End);
            await WritePath.RunAsync(call, CreatePutOfCopy(call, table, key, copy, lease), copy);
            return;
        }

        // The usual put is encoded straight from the request's buffers.
        var length = (int)value.Length;
        var transaction = EntryCodec.EncodePut(table, key, value, type, call.Options.When);
        call.Request.BodyReader.AdvanceTo(value.End);

        // The value is the transaction's tail, so forwarding the request needs no other copy of it.
        await WritePath.RunAsync(
            call,
            new RowWrite(key, transaction),
            transaction.AsMemory(transaction.Length - length)
        );
    }

    /// <summary>
    /// Creates a put with a lease, or an untyped one. curl labels every body as a form, so that type counts as none. An
    /// untyped put keeps the type of the existing row, and calls <c>PutAs</c> once that is known.
    /// </summary>
    private static Write CreatePutOfCopy(Call call, string table, byte[] key, byte[] value, LeaseChoice lease)
    {
        var sentType = call.Request.ContentType;
        return sentType == UntypedPut.Form ? new UntypedPut(table, key, PutAs) : PutAs(sentType);

        Write PutAs(string? type) =>
            lease != default
                ? new LeasedPut(table, key, value, type, lease, call.Options.When)
                : new RowWrite(
                    key,
                    EntryCodec.EncodePut(table, key, new ReadOnlySequence<byte>(value), type, call.Options.When)
                );
    }

    private static async ValueTask PostValueAsync(Call call, string table, LeaseChoice lease)
    {
        var (problem, value) = await ReadValueAsync(call, isImport: false);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        var body = value.ToArray();
        call.Request.BodyReader.AdvanceTo(value.End);
        await WritePath.RunAsync(call, new ValuePost(table, body, call.Request.ContentType, lease), body);
    }

    private static async ValueTask PutJsonAsync(Call call, string table, byte[] key, LeaseChoice lease, bool isImport)
    {
        using var request = await JsonRequest.ReadOrRejectAsync(
            call,
            problem: null,
            RowLimits.MaxJsonBody(call, isImport)
        );
        if (request is not null)
        {
            var put = new RowPut(table, key, request.Json, lease) { IsImport = isImport };
            await WritePath.RunAsync(call, put, request.Body);
        }
    }

    private static async ValueTask PostJsonAsync(Call call, string table, LeaseChoice lease)
    {
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem: null, call.Api.Options.MaxValue);
        if (request is not null)
        {
            await WritePath.RunAsync(call, new RowPost(table, request.Json, lease), request.Body);
        }
    }

    /// <summary>
    /// Checks the media type, and reads the body. The bytes stay in the request's pipe, so the caller must call
    /// <c>AdvanceTo</c> when it has copied them.
    /// </summary>
    private static ValueTask<(Problem? Problem, ReadOnlySequence<byte> Body)> ReadValueAsync(
        Call call,
        bool isImport
    ) =>
        call.Request.ContentType is { Length: > 0 } type && MediaTypes.Check(type) is { } error
            ? new((Problem.Malformed("Content-Type", $"Content-Type {error}"), default))
            : RequestBody.ReadAsync(call, RowLimits.MaxValue(call, isImport));

    /// <summary>Reads the lease, and then rejects any query parameter that is left over. So call it last.</summary>
    private static Problem? ReadLease(Call call, out LeaseChoice lease) =>
        TakeLease(call, out lease) ?? call.Query.RejectUnknown(_leaseParameters);

    /// <summary>Consumes the parameters <c>ttl</c> and <c>lease</c>.</summary>
    /// <param name="lease">The lease; default for none.</param>
    /// <returns>The error; null if it is valid.</returns>
    private static Problem? TakeLease(Call call, out LeaseChoice lease)
    {
        lease = default;
        var ttl = call.Query.Take("ttl");
        var id = call.Query.Take("lease");
        if (ttl is not null && id is not null)
        {
            return Problem.Malformed(
                "lease",
                "ttl and lease are both specified: use either a new lease or an existing one"
            );
        }

        if (ttl is not null)
        {
            var problem = LeaseChecks.ReadRowTtl(ttl, out var milliseconds);
            lease = new LeaseChoice(Id: 0, TtlMs: milliseconds);
            return problem;
        }

        // The number is 0 for no lease, and null for a malformed id.
        var number = id is null ? 0 : Numbers.Read(id, min: 1, max: long.MaxValue);
        lease = new LeaseChoice(Id: number ?? 0, TtlMs: 0);
        return number is null
            ? Problem.Malformed("lease", "lease must be a lease id, which is a positive integer")
            : null;
    }
}
