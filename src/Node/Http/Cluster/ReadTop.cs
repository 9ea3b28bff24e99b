using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>GET /v1/cluster/top</c>: the slowest requests and the busiest keys of all members. It needs no leader.
/// </summary>
internal static class ReadTop
{
    /// <summary>Operators ask when nodes are busy, so members get longer than in a survey.</summary>
    private static readonly TimeSpan _timeLimit = 2 * MemberSurvey.TimeLimit;

    public static EndpointSpec Describe() =>
        new("getTop", "The slowest requests and the busiest keys of the last minutes.")
        {
            Parameters =
            [
                Parameter.InQuery(
                    "minutes",
                    Schema.Int.Between(1, RequestTop.Minutes),
                    "How many minutes to look back; by default, the maximum."
                ),
                Parameter.InQuery(
                    "local",
                    Schema.Bool,
                    "Reports only this node's requests, without those of the other members."
                ),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(
                    200,
                    "The requests, slowest first, and the keys, busiest first.",
                    Body.Json(ResponseJson.Default.TopBody)
                ),
            ],
        };

    public static async ValueTask RespondAsync(Call call)
    {
        var asked = call.Query.Take("minutes") is { } text
            ? Numbers.Read(text, 1, RequestTop.Minutes)
            : RequestTop.Minutes;
        var problem = call.Query.TakeFlag("local", out var isLocal) ?? call.Query.RejectUnknown("minutes", "local");
        if (problem is not null || (int?)asked is not { } minutes)
        {
            await call.RejectAsync(
                problem ?? Problem.Malformed("minutes", $"minutes must be an integer from 1 to {RequestTop.Minutes}")
            );
            return;
        }

        var api = call.Api;
        var others = await Task.WhenAll(
            api.Consensus.Status.Members.Where(each => !isLocal && each.Member.Id != api.Options.Node)
                .Select(each => QueryAsync(api, each.Member, minutes))
        );
        api.Diagnosis.Top.Advance(api.Time.GetElapsedTime(0));
        var (slowest, busiest) = api.Diagnosis.Top.Read(minutes);
        var body = new TopBody(
            SlowestRequests.Merge(slowest.Concat(others.SelectMany(other => other.Slowest))),
            BusiestKeys.Merge(busiest.Concat(others.SelectMany(other => other.Busiest))),
            [.. others.SelectMany(other => other.Missing)]
        );
        call.SetHeaders(StatusCodes.Status200OK, api.Store.Applied.Revision);
        CacheHeaders.ForbidStoring(call.Response);
        await call.EndJsonAsync(body, ResponseJson.Default.TopBody);
    }

    private static async Task<TopBody> QueryAsync(HttpServices api, Member member, int minutes)
    {
        using var limit = new CancellationTokenSource(_timeLimit, api.Time);
        try
        {
            var json = await api.Forwarder.QueryAsync(
                member,
                $"/v1/cluster/top?local=true&minutes={minutes}",
                limit.Token
            );
            return
                JsonSerializer.Deserialize(json, ResponseJson.Default.TopBody)
                    is { Slowest: { }, Busiest: { }, Missing: { } } body
                ? body
                : Missing("the server at its address is not a cluster node");
        }
        catch (OperationCanceledException)
        {
            return Missing("it does not respond in time");
        }
        catch (Exception failed)
            when (failed
                    is HttpRequestException
                        or SocketException
                        or IOException
                        or JsonException
                        or ObjectDisposedException
            )
        {
            return Missing(failed.Message);
        }

        TopBody Missing(string why) => new([], [], [new(member.Id, why)]);
    }
}

[Described(Name = "Top")]
internal sealed record TopBody(
    SlowRequest[] Slowest,
    BusyKey[] Busiest,
    [Described("The members whose requests are left out.")] MissingNodeBody[] Missing
);

internal sealed record MissingNodeBody(string Node, string Failure);
