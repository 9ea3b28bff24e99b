using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Http.Indexes;

/// <summary>
/// The HTTP handlers and responses for a table's secondary indexes, below <c>/v1/tables/{table}/indexes</c>. A handler
/// parses the request, and passes it to <c>ReadPath</c> or <c>WritePath</c>. The result comes back to a
/// <c>WriteResponseAsync</c>. <c>call.KeyText</c> is the rest of the path after <c>indexes/</c>.
/// </summary>
internal static class IndexEndpoint
{
    /// <summary>What follows an index's name in the path that verifies it.</summary>
    public const string Verify = "/verify";

    private const int MaxBodyLength = 16 << 10;

    public static ValueTask ListAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        long? revision = null;
        problem ??= RowsRead.ReadRevision(in call.Query, out revision) ?? call.Query.RejectUnknown();
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new IndexLookup(table, name: null) { Revision = revision });
    }

    public static ValueTask GetAsync(Call call)
    {
        var flagProblem = call.Query.TakeFlag("duplicates", out var searches);
        return (Read(call, call.KeyText, out var table, out var name) ?? flagProblem) is { } problem
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, searches ? new DuplicateSearch(table, name) : new IndexLookup(table, name));
    }

    /// <summary>Compares an index with its table's rows. It is a POST, but changes nothing.</summary>
    public static ValueTask VerifyAsync(Call call)
    {
        call.OnlyReads = true;
        return Read(call, call.KeyText[..^Verify.Length], out var table, out var name) is { } problem
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new IndexVerification(table, name));
    }

    /// <summary>Drops an index, which is expressed as a definition without columns.</summary>
    public static ValueTask DeleteAsync(Call call) =>
        Read(call, call.KeyText, out var table, out var name) is { } problem
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new IndexWrite(new(table, name, Columns: [], IsUnique: false)), body: default);

    public static async ValueTask PutAsync(Call call)
    {
        var problem = Read(call, call.KeyText, out var table, out var name);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyLength);
        if (request is not null)
        {
            await (
                ReadBody(request.Json, table, name, out var define) is { } invalid
                    ? call.RejectAsync(invalid)
                    : WritePath.RunAsync(call, new IndexWrite(define!), request.Body)
            );
        }
    }

    public static ValueTask WriteResponseAsync(Call call, IndexFound found)
    {
        call.SetHeaders(found.IsNew ? StatusCodes.Status201Created : StatusCodes.Status200OK, found.Revision);
        return call.EndJsonAsync(
            BodyOf(call, found.Item) with
            {
                DuplicateGroups = found.DuplicateGroups,
            },
            ResponseJson.Default.IndexBody
        );
    }

    public static ValueTask WriteResponseAsync(Call call, IndexesListed listed)
    {
        call.SetHeaders(StatusCodes.Status200OK, listed.Revision);
        var body = new IndexListBody([.. listed.Items.Select(item => BodyOf(call, item))]);
        return call.EndJsonAsync(body, ResponseJson.Default.IndexListBody);
    }

    public static ValueTask WriteResponseAsync(Call call, IndexVerified verified)
    {
        call.SetHeaders(StatusCodes.Status200OK, verified.Revision);
        var body = new IndexVerifiedBody(verified.Revision, verified.Rows, verified.Missing, verified.Extra);
        return call.EndJsonAsync(body, ResponseJson.Default.IndexVerifiedBody);
    }

    private static Problem? Read(Call call, ReadOnlySpan<char> escapedName, out string table, out string name)
    {
        name = PercentEncoding.Decode(escapedName) is { } bytes ? Encoding.UTF8.GetString(bytes) : "";
        return TablePath.ReadForWriting(call, out table) ?? IndexChecks.CheckName(name) ?? call.Query.RejectUnknown();
    }

    private static Problem? ReadBody(JsonElement json, string table, string name, out Operation.DefineIndex define)
    {
        var reader = new ObjectReader(json, inTextOrder: true);
        define = IndexChecks.Read(reader, table, name);
        return reader.Fault is { } fault ? Rejections.OfInput(fault) : null;
    }

    private static IndexBody BodyOf(Call call, SizedIndex item)
    {
        var (index, size) = item;

        // The keys may lie outside a limited caller's scopes, so only administrators see them.
        var showsKeys = !index.Duplicates.IsEmpty && call.Caller is null or { Right: Right.Admin };
        return new IndexBody(
            index.Name,
            [.. index.Columns.Select(static column => column.Name)],
            index.IsUnique,
            index.State switch
            {
                IndexState.Building => "building",
                IndexState.Ready => "ready",
                _ => "failed",
            },
            size.Rows,
            size.Bytes,
            index.State == IndexState.Failed ? index.Error : null,
            showsKeys ? [.. index.Duplicates.Select(static key => Encoding.UTF8.GetString(key))] : null,
            DuplicateGroups: null,
            index.State == IndexState.Failed
                ? ["the index has failed, so it can't serve reads and does not enforce uniqueness"]
                : null
        );
    }
}

[Described("A secondary index of a table.", Name = "Index")]
internal sealed record IndexBody(
    string Name,
    IReadOnlyList<string> Columns,
    bool Unique,
    [Described(Words = typeof(IndexState))] string State,
    [Described(
        "The number of index entries, one for each row. While the index is being built, this shows the progress."
    )]
        long Rows,
    [Described("The size of the index entries, in bytes.")] long Bytes,
    [Described("Why the index failed.")] string? Error,
    [Described("For administrators: the keys of two rows with the same values, if it failed for that reason.")]
        IReadOnlyList<string>? Duplicates,
    [Described("With duplicates=true: about 1,000 keys at most, grouped by their rows' values.")]
        string[][]? DuplicateGroups,
    IReadOnlyList<string>? Warnings
);

[Described("The indexes of a table, by name.", Name = "Indexes")]
internal sealed record IndexListBody(IReadOnlyList<IndexBody> Items);

[Described(
    "The result of verifying an index. The index is consistent if missing and extra are both 0.",
    Name = "IndexVerification"
)]
internal sealed record IndexVerifiedBody(
    long Revision,
    [Described("The number of rows in the table.")] long Rows,
    [Described("The number of rows that have no index entry.")] long Missing,
    [Described("The number of index entries that have no row.")] long Extra
);
