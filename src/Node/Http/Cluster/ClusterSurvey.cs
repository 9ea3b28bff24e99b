using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>GET /v1/cluster/nodes</c>: collects every member's own view of the cluster, so that a client that reaches one
/// node sees all of them, with or without a leader.
/// </summary>
internal static class ClusterSurvey
{
    public static async ValueTask RespondAsync(Call call)
    {
        if ((call.Query.TakeFlag("reports", out var withReports) ?? call.Query.RejectUnknown("reports")) is { } problem)
        {
            await call.RejectAsync(problem);
            return;
        }

        var api = call.Api;
        // Share the survey that is running or cached, if there is one. A response's view is null if its member failed.
        var (at, responses) = await api
            .Survey.NewestAsync(api, (member, cancellation) => FetchAsync(api, member, cancellation))
            .WaitAsync(call.Aborted);
        var reports = await Task.WhenAll(
            responses.Select(response =>
                withReports && response.View is not null ? ReportOfAsync(api, response) : Task.FromResult<Report?>(null)
            )
        );
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        CacheHeaders.ForbidStoring(call.Response);
        var body = new ClusterNodesBody(api.Options.Node, at, [.. responses.Zip(reports, BodyOf)]);
        await call.EndAsync(JsonSerializer.SerializeToUtf8Bytes(body, ResponseJson.Default.ClusterNodesBody));
    }

    public static ValueTask<byte[]> FetchAsync(HttpServices api, Member member, CancellationToken cancellation) =>
        member.Id == api.Options.Node
            ? ClusterView.ReadAsync(api, cancellation)
            : api.Forwarder.QueryAsync(member, "/v1/cluster", cancellation);

    /// <summary>Fetches a member's node report, and measures the offset of its clock.</summary>
    /// <returns>Null when the member did not respond in time, or its response is unusable.</returns>
    private static async Task<Report?> ReportOfAsync(HttpServices api, MemberReply member)
    {
        using var limit = new CancellationTokenSource(MemberSurvey.TimeLimit, api.Time);
        var requestedAt = api.Diagnosis.Now;
        var started = api.Time.GetTimestamp();
        try
        {
            var body = await api.Forwarder.QueryAsync(member.Status.Member, "/v1/node", limit.Token);
            // Assume that the member read its clock halfway through the request. That is off by this much at most.
            var halfRoundTrip = api.Time.GetElapsedTime(started) / 2;
            using var json = JsonDocument.Parse(body);
            return new Report(
                body,
                json.RootElement.GetProperty("now").GetDateTimeOffset() - (requestedAt + halfRoundTrip),
                ClockUncertainty: halfRoundTrip
            );
        }
        catch (Exception exception)
            when (exception
                    is HttpRequestException
                        or SocketException
                        or IOException
                        or OperationCanceledException
                        or JsonException
                        or KeyNotFoundException
            )
        {
            return null;
        }
    }

    private static SurveyedMemberBody BodyOf(MemberReply reply, Report? report) =>
        new(
            reply.Status.Member.Id,
            MemberWords.Of(reply.Status.Configured.Role),
            Addresses.Format(reply.Status.Member.Url),
            TookMs: LatencyBody.Milliseconds(reply.Elapsed),
            reply.View,
            report?.Body,
            ClockOffsetMs: report is null ? null : LatencyBody.Milliseconds(report.ClockOffset),
            ClockDoubtMs: report is null ? null : LatencyBody.Milliseconds(report.ClockUncertainty),
            reply.Failure,
            Replica: reply.Status.Configured.IsReplica ? true : null
        );

    /// <summary>A member's response to <c>GET /v1/node</c>, and how far its clock is ahead of this node's.</summary>
    private sealed record Report(byte[] Body, TimeSpan ClockOffset, TimeSpan ClockUncertainty);
}
