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

    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        if ((call.Query.RefuseRest() ?? Refuse(call.Terms)) is { } wrong)
        {
            await call.RefuseAsync(wrong);
            return;
        }

        var (problem, request) = await JsonRequest.ReadAsync(call, call.Api.Options.MaxValue, JsonRequest.Types);
        using (request)
        {
            var revision = 0L;
            TimeSpan? age = null;
            var raises = false;
            problem ??= Read(request!.Json, out revision, out age, out raises);
            await (problem is not null
                ? call.RefuseAsync(problem)
                : WritePath.RunAsync(call, new HistoryCompaction(revision, age, raises), request!.Body));
        }
    }

    private static Problem? Refuse(RequestTerms terms) => terms.Condition is { } header
        ? Problem.Malformed(header, $"{header} is about one row; history has no entity tag")
        : null;

    private static Problem? Read(JsonElement json, out long revision, out TimeSpan? age, out bool raises)
    {
        (revision, age, raises) = (0, null, false);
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

            if (member.Name == Raise)
            {
                if (member.Value.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
                {
                    return Problem.Malformed(Raise, $"{Raise} is true or false");
                }

                raises = member.Value.GetBoolean();
                continue;
            }

            if (member.Name != Member)
            {
                return Problem.Malformed(member.Name, $"'{member.Name}' means nothing here; only '{Member}', '{Age}' and '{Raise}' do");
            }

            if (member.Value.ValueKind != JsonValueKind.Number || !member.Value.TryGetInt64(out revision) || revision < 1)
            {
                return Problem.Malformed(Member, "revision is a whole number from 1");
            }
        }

        return HistoryCompaction.Check(revision, age, raises);
    }
}
