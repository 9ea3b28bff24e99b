using System.Text;
using System.Text.Json;
using RaftCluster.Node.Leaderless;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Reads and writes one row of a table without a leader.</summary>
internal static class CopyRowRequests
{
    /// <summary>Answers with a row, or with all of its versions.</summary>
    public static async ValueTask ReadAsync(RequestContext request, Table table, byte[] key, RowTerms terms, bool allVersions)
    {
        if (RequestAccess.OfKeys(request, TouchedKeys.Row(table.Name, key, writes: false)) is { } forbidden)
        {
            await request.RefuseAsync(forbidden);
            return;
        }

        using var deadline = request.StartDeadline();
        var outcome = await request.Node.Leaderless!.Rows.ReadAsync(table, key, terms, deadline.Token);
        await request.AnswerAsync(outcome is not RowOutcome.Found found ? new Result.Refused(CopyRefusals.Of(outcome))
            : allVersions ? new Result.VersionsFound(table, CopiedVersions.Show(request, key, found))
            : new Result.CopyFound(table, found));
    }

    /// <summary>Writes a row. Without a key it makes one; a <paramref name="ttlMs"/> of 0 keeps the row for ever.</summary>
    public static ValueTask PutAsync(RequestContext request, Table table, byte[]? key, JsonElement value, long ttlMs, RowTerms terms)
    {
        var now = request.Node.Time.GetUtcNow();
        return RowInput.Read(table.Definition, value, new Moment(now), out var row) is { } fault
            ? request.RefuseAsync(Refusals.OfInput(fault))
            : WriteAsync(request, table, key ?? Encoding.ASCII.GetBytes(Guid.CreateVersion7(now).ToString()), row, ttlMs, terms, isNew: key is null);
    }

    /// <summary>Removes a row.</summary>
    public static ValueTask DeleteAsync(RequestContext request, Table table, byte[] key, RowTerms terms) =>
        WriteAsync(request, table, key, row: null, ttlMs: 0, terms, isNew: false);

    private static async ValueTask WriteAsync(RequestContext request, Table table, byte[] key, byte[]? row, long ttlMs, RowTerms terms, bool isNew)
    {
        if (RequestAccess.OfKeys(request, TouchedKeys.Row(table.Name, key, writes: true)) is { } forbidden)
        {
            await request.RefuseAsync(forbidden);
            return;
        }

        using var deadline = request.StartDeadline();
        var outcome = await request.Node.Leaderless!.Rows.WriteAsync(
            table, key, row is null ? null : (ReadOnlyMemory<byte>?)row, ttlMs, request.Terms.Copies?.Resolve, terms, deadline.Token);
        await request.AnswerAsync(outcome switch
        {
            RowOutcome.Written written => new Result.CopyWritten(table.Name, isNew ? Encoding.ASCII.GetString(key) : null, written),
            RowOutcome.Removed removed => new Result.CopyRemoved(removed),
            _ => new Result.Refused(CopyRefusals.Of(outcome)),
        });
    }
}
