using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>POST /v1/compact</c> <c>{"revision":N}</c> or <c>{"olderThan":"1h"}</c>: drops the history below a revision, or what is
/// older by the leader's clock; never current rows. With <c>"raise":true</c> N may be a revision that has not happened yet.
/// </summary>
internal static class CompactHistory
{
    private const string Member = HistoryCompaction.Member;
    private const string Raise = HistoryCompaction.Raise;
    private const string Age = HistoryCompaction.Age;
    private const string Force = HistoryCompaction.Force;

    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        if ((call.Query.RefuseRest() ?? Refuse(call.Options)) is { } wrong)
        {
            await call.RefuseAsync(wrong);
            return;
        }

        var (problem, request) = await JsonRequest.ReadAsync(call, call.Api.Options.MaxValue, JsonRequest.Types);
        using (request)
        {
            var revision = 0L;
            TimeSpan? age = null;
            var (raises, isForced) = (false, false);
            problem ??= Read(request!.Json, out revision, out age, out raises, out isForced);
            await (problem is not null
                ? call.RefuseAsync(problem)
                : WritePath.RunAsync(call, new HistoryCompaction(revision, age, raises, isForced), request!.Body));
        }
    }

    /// <summary>Says how far history is dropped, and who kept it from going further.</summary>
    public static ValueTask ShowAsync(Call call, Result.Compacted compacted)
    {
        call.SetHeaders(StatusCodes.Status200OK, compacted.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", compacted.Revision);
            json.WriteNumber("oldestRevision", compacted.OldestRevision);
            if (compacted.HeldBy.Count > 0)
            {
                json.WriteStartArray("heldBy");
                compacted.HeldBy.ToList().ForEach(json.WriteStringValue);
                json.WriteEndArray();
            }
        });
    }

    private static Problem? Refuse(RequestOptions options) => options.Condition is { } header
        ? Problem.Malformed(header, $"{header} is about one row; history has no entity tag")
        : null;

    private static Problem? Read(
        JsonElement json, out long revision, out TimeSpan? age, out bool raises, out bool isForced)
    {
        (revision, age, raises, isForced) = (0, null, false, false);
        if (json.ValueKind != JsonValueKind.Object)
        {
            return Problem.Malformed("body", """the body is no JSON object: {"revision":41} is expected""");
        }

        foreach (var member in json.EnumerateObject())
        {
            if (member.Name == Age)
            {
                if (member.Value.ValueKind != JsonValueKind.String || !Duration.TryParse(member.Value.GetString(), out var old))
                {
                    return Problem.Malformed(Age, $"{Age} is a text with a time: {Duration.Form}");
                }

                age = old;
                continue;
            }

            if (member.Name is Raise or Force)
            {
                if (member.Value.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
                {
                    return Problem.Malformed(member.Name, $"{member.Name} is true or false");
                }

                raises |= member.Name == Raise && member.Value.GetBoolean();
                isForced |= member.Name == Force && member.Value.GetBoolean();
                continue;
            }

            if (member.Name != Member)
            {
                return Problem.Malformed(
                    member.Name,
                    $"'{member.Name}' means nothing here; only '{Member}', '{Age}', '{Raise}' and '{Force}' do");
            }

            revision = WholeNumber.Of(member.Value) ?? 0;
            if (revision < 1)
            {
                return Problem.Malformed(Member, "revision is a whole number from 1");
            }
        }

        return HistoryCompaction.Check(revision, age, raises);
    }
}
