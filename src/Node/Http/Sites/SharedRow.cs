using System.Text.Json;
using RaftCluster.Node.Sites;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Http.Sites;

/// <summary>The versions of a row of a shared table.</summary>
internal static class SharedRow
{
    /// <summary>Answers a request that is about the versions of a row.</summary>
    public static ValueTask AnswerAsync(Call call, Table table) => !call.IsWrite ? GetAsync(call, table)
        : call.Terms.Copies?.Resolve is { } context ? ResolveAsync(call, table, context)
        : call.RefuseAsync(Problem.Malformed("conflicts", "conflicts is of reads: a write names what it replaces as Raft-Resolve"));

    private static async ValueTask ResolveAsync(Call call, Table table, string context)
    {
        var problem = Routes.ReadKey(call, out var key) ?? call.Query.RefuseRest();
        var removes = HttpMethods.IsDelete(call.Method);
        problem ??= removes || HttpMethods.IsPut(call.Method) ? null : Problem.Malformed(HeaderNames.Resolve, "Raft-Resolve goes with PUT and DELETE");
        JsonRequest? request = null;
        if (problem is null && !removes)
        {
            (problem, request) = await JsonRequest.ReadAsync(call, call.Api.Options.MaxValue, JsonRequest.Types);
        }

        using (request)
        {
            await (problem is not null
                ? call.RefuseAsync(problem)
                : Writes.AnswerAsync(call, new SharedResolution(table.Name, key, request?.Json, context), request?.Body));
        }
    }

    /// <summary>Answers <c>GET …/rows/{key}?conflicts=true</c>: all versions, and the context of a write that replaces them.</summary>
    public static async ValueTask GetAsync(Call call, Table table)
    {
        var all = false;
        var problem = Routes.ReadKey(call, out var key) ?? call.Query.TakeSwitch("conflicts", out all) ?? call.Query.RefuseRest("conflicts");
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        using var rows = call.Api.Store.Read();
        var found = SharedConflicts.Read(rows, table, key, SiteNames.Read(rows, table));
        if (rows.Get(table.Name, key, rows.Position.Revision) is { } row)
        {
            call.Response.Headers.ETag = Call.ETag(row.Revision);
        }

        await (found.Versions.Count > 0
            ? found.ShowAsync(call, table)
            : call.RefuseAsync(new Problem(ProblemCode.Absent, "there is no row of this key") { Revision = rows.Position.Revision }));
    }

    /// <summary>How many versions stand beside the one that is shown.</summary>
    public static int CountOthers(IRowReader rows, Table table, ReadOnlySpan<byte> key, long revision)
    {
        var place = SharedRows.KeyOf(table.Name, key);
        return rows.Get(SystemTables.Conflicts, place, revision) is null || rows.Get(SystemTables.Versions, place, revision) is not { } record
            ? 0
            : SharedRecord.Read(record.Value).Versions.Versions.Length - 1;
    }
}

/// <summary>A write that replaces the versions that its writer was shown, and no other.</summary>
/// <param name="table">The table.</param>
/// <param name="key">The row's key.</param>
/// <param name="value">What it is from now on; null to remove it.</param>
/// <param name="context">What the writer was shown.</param>
internal sealed class SharedResolution(string table, byte[] key, JsonElement? value, string context) : TableWrite(table)
{
    /// <inheritdoc/>
    protected override Plan Prepare(Call call, Table found, Moment moment)
    {
        var row = Array.Empty<byte>();
        if (value is { } json && RowInput.Read(found.Definition, json, moment, out row) is { } fault)
        {
            return Plan.Refuse(JsonRequest.Refuse(fault));
        }

        if (CheckLength(call, row) is { } refused)
        {
            return Plan.Refuse(refused);
        }

        if (ContextToken.Read(context, SharedRows.KeyOf(found.Name, key)) is not { } seen)
        {
            return Plan.Refuse(Problem.Malformed(HeaderNames.Resolve, $"{HeaderNames.Resolve} is no context of this row: ?conflicts=true shows it"));
        }

        if (found.Definition.Sites.IsEmpty)
        {
            return Plan.Refuse(new Problem(ProblemCode.TableConflict, $"{found.Name} is shared no longer; nothing was done", HeaderNames.Resolve));
        }

        // It is stamped where it is applied: another write may come before.
        return Plan.Propose(EntryCodec.EncodeTransactionOf(EntryFormats.OfLeaderless, new Transaction(
            found.Requirement is { } requirement ? [requirement] : [],
            Condition.From(found.Name, key, call.Terms.When) is { } condition ? [condition] : [],
            [new Operation.MergeRow(found.Name, SharedRecord.Resolve(key, seen, value is null ? (ReadOnlyMemory<byte>?)null : row).ToArray())],
            [new Operation.Range(found.Name, key, (byte[])[.. key, 0], Limit: 1, KeysOnly: true)])));
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, Outcome outcome)
    {
        if (outcome is Outcome.Transacted { Succeeded: false, Results: [OperationResult.Ranged standing] })
        {
            return call.RefuseAsync(Refusals.Precondition(call.Terms, outcome.Revision, standing.Rows is [var row] ? row.Revision : 0));
        }

        if (outcome is not Outcome.Transacted { Succeeded: true } done)
        {
            throw new InvariantException($"no answer for {outcome}");
        }

        if (value is null)
        {
            return RowAnswers.DeletedAsync(call, done.Revision);
        }

        using var rows = call.Api.Store.Read();
        var version = done.Revision < rows.OldestRevision ? null : rows.Get(TableName, key, done.Revision)?.Version;
        return RowAnswers.WrittenAsync(call, done.Revision, version ?? 1, wasThere: true);
    }
}
