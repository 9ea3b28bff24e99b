using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>POST /v1/compact</c> <c>{"revision":N}</c> or <c>{"olderThan":"1h"}</c>: drops the history below a revision, or
/// what is older by the leader's clock; never current rows. With <c>"raise":true</c> N may be a revision that has not
/// happened yet: the current revision then jumps to N. <c>"force":true</c> also drops the history that subscriptions
/// still need.
/// </summary>
internal static class CompactHistory
{
    private const string RevisionMember = HistoryCompaction.RevisionMember;
    private const string Raise = HistoryCompaction.RaiseMember;
    private const string Age = HistoryCompaction.AgeMember;
    private const string Force = HistoryCompaction.ForceMember;

    public static async ValueTask RespondAsync(Call call)
    {
        var problem = call.Query.RejectUnknown();
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, call.Api.Options.MaxValue);
        if (request is not null)
        {
            await (
                Read(request.Json, out var revision, out var age, out var raises, out var isForced) is { } invalid
                    ? call.RejectAsync(invalid)
                    : WritePath.RunAsync(call, new HistoryCompaction(revision, age, raises, isForced), request.Body)
            );
        }
    }

    /// <summary>
    /// Responds with the oldest remaining revision, and the subscriptions that held back the compaction.
    /// </summary>
    public static ValueTask WriteResponseAsync(Call call, Result.Compacted compacted)
    {
        call.SetHeaders(StatusCodes.Status200OK, compacted.Revision);
        var heldBy = compacted.HeldBy.Count > 0 ? compacted.HeldBy : null;
        return call.EndJsonAsync(
            new(compacted.Revision, compacted.OldestRevision, heldBy),
            ResponseJson.Default.CompactedBody
        );
    }

    /// <summary>Parses and validates the request's body. The revision is 0 if the body names none.</summary>
    private static Problem? Read(
        JsonElement json,
        out long revision,
        out TimeSpan? age,
        out bool raises,
        out bool isForced
    )
    {
        var reader = new ObjectReader(json, inTextOrder: true);
        revision = reader.Integer(RevisionMember, min: 1, max: long.MaxValue) ?? 0;
        age = reader.Parse<TimeSpan?>(Age, ReadAge, absent: null);
        raises = reader.Flag(Raise);
        isForced = reader.Flag(Force);
        reader.End();
        return reader.Fault is { } fault ? Rejections.OfInput(fault) : HistoryCompaction.Check(revision, age, raises);
    }

    private static ValidationError? ReadAge(JsonElement json, out TimeSpan? age)
    {
        age = json.ValueKind == JsonValueKind.String && Duration.TryParse(json.GetString(), out var time) ? time : null;
        return age is null ? new ValidationError("", $"must be a string with a duration: {Duration.Syntax}") : null;
    }
}

internal sealed record CompactedBody(
    long Revision,
    [Described(
        "The oldest revision that can be read: the one requested, or a "
            + "later one if an earlier compaction went further."
    )]
        long OldestRevision,
    [Described("The subscriptions that still need older history, and so limited the compaction.")]
        IReadOnlyList<string>? HeldBy
);
