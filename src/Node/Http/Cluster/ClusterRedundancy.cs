using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/cluster/redundancy</c>: which members may be stopped, and what the cluster lacks.</summary>
internal static class ClusterRedundancy
{
    public const string Path = "/v1/cluster/redundancy";

    public static EndpointSpec Describe() =>
        new("getRedundancy", "Which members may be stopped now, and what the cluster's redundancy lacks.")
        {
            Description = "Any node queries the members for this. Without a leader, only read replicas may be stopped.",
            Parameters = RequestHeaders.OfNode,
            Responses = [new(200, "The current verdict.", Body.Json(ResponseJson.Default.RedundancyBody))],
        };

    public static async ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } unknown)
        {
            await call.RejectAsync(unknown);
            return;
        }

        var body = await ReadAsync(call);
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        CacheHeaders.ForbidStoring(call.Response);
        await call.EndAsync(JsonSerializer.SerializeToUtf8Bytes(body, ResponseJson.Default.RedundancyBody));
    }

    /// <summary>For <c>/readyz</c>: why the cluster is not redundant; null if it is.</summary>
    public static async Task<string?> WhyNotAsync(Call call) =>
        (await ReadAsync(call)).Problems is [var first, ..]
            ? RedundancyProblem.Summarize(
                Array.Find(Enum.GetValues<RedundancyCode>(), code => WordOf(code) == first.Code)
            )
            : null;

    private static async Task<RedundancyBody> ReadAsync(Call call)
    {
        if (call.Api.Options.Replica && await AskLeaderAsync(call) is { } relayed)
        {
            return relayed;
        }

        var (verdict, members) = await call.Api.Redundancy.TakeAsync().WaitAsync(call.Aborted);
        return new RedundancyBody(
            Redundant: verdict.Problems.Count == 0,
            verdict.IsDegraded,
            [.. verdict.Problems.Select(BodyOf)],
            Array.ConvertAll(
                members,
                member =>
                    verdict.WhyNotStop(member.Id) is { } why
                        ? new StoppableBody(member.Id, member.Zone, CanStop: false, BodyOf(why))
                        : new StoppableBody(member.Id, member.Zone, CanStop: true, Reason: null)
            )
        );
    }

    /// <summary>A read replica's token may not allow it to query the members itself.</summary>
    /// <returns>Null if there is no leader that responds.</returns>
    private static async Task<RedundancyBody?> AskLeaderAsync(Call call)
    {
        if (call.Api.Consensus.Leadership.Leader is not { } leader)
        {
            return null;
        }

        using var limit = new TimeLimit(2 * MemberSurvey.TimeLimit, call.Api.Time, call.Aborted);
        try
        {
            var body = await call.Api.Forwarder.QueryAsync(leader, Path, limit.Token);
            return JsonSerializer.Deserialize(body, ResponseJson.Default.RedundancyBody);
        }
        catch (Exception failed)
            when (failed
                    is HttpRequestException
                        or SocketException
                        or IOException
                        or OperationCanceledException
                        or JsonException
            )
        {
            return null;
        }
    }

    private static string WordOf(RedundancyCode code) => JsonNamingPolicy.KebabCaseLower.ConvertName(code.ToString());

    private static RedundancyProblemBody BodyOf(RedundancyProblem problem) =>
        new(WordOf(problem.Code), problem.Detail, problem.Node, problem.Table);
}

[Described("Whether the cluster can lose a member now.", Name = "Redundancy")]
internal sealed record RedundancyBody(
    [Described("Whether there is no problem, so that any one member may be stopped.")] bool Redundant,
    [Described("Whether there is a problem other than too-few-voters and too-few-replicas, which are by design.")]
        bool Degraded,
    [Described("The most urgent first.")] RedundancyProblemBody[] Problems,
    StoppableBody[] Members
);

[Described(Name = "RedundancyProblem")]
internal sealed record RedundancyProblemBody(
    [Described("The kind of problem, as docs/operate/members.md lists them. Later releases may add kinds.")]
        string Code,
    string Detail,
    [Described("The member that has the problem, if it is one.")] string? Node,
    [Described("The sharded table that has the problem, if it is one.")] string? Table
);

[Described(Name = "StoppableMember")]
internal sealed record StoppableBody(
    string Id,
    [Described("The member's zone, if it has one and that is known.")] string? Zone,
    [Described("Whether the member may be stopped now, even permanently.")] bool CanStop,
    [Described("Why it may not; absent if it may.")] RedundancyProblemBody? Reason
);
