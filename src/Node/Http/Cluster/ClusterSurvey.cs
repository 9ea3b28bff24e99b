using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Membership;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>GET /v1/cluster/nodes</c>: every member's own view, asked for by this node, so that somebody who reaches one node sees all
/// of them, with a leader or without.
/// </summary>
internal static class ClusterSurvey
{
    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        if (call.Query.RefuseRest() is { } problem)
        {
            await call.RefuseAsync(problem);
            return;
        }

        var api = call.Api;
        var (at, answers) = await api.Survey.NewestAsync(api, (member, cancellation) => FetchAsync(api, member, cancellation)).WaitAsync(call.Aborted);
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        call.Response.Headers.CacheControl = "no-store";
        await call.EndAsync(Show(api, at, answers));
    }

    private static ValueTask<byte[]> FetchAsync(HttpServices api, Member member, CancellationToken cancellation) =>
        member.Id == api.Options.Node ? ClusterView.ReadAsync(api, cancellation) : api.Forwarder.AskAsync(member, "/v1/cluster", cancellation);

    private static byte[] Show(HttpServices api, DateTimeOffset at, MemberReply[] answers)
    {
        var body = new ArrayBufferWriter<byte>(4096);
        using (var json = new Utf8JsonWriter(body))
        {
            json.WriteStartObject();
            json.WriteString("node", api.Options.Node);
            json.WriteString("at", at);
            json.WriteStartArray("nodes");
            foreach (var answer in answers)
            {
                var member = answer.Status;
                json.WriteStartObject();
                json.WriteString("id", member.Member.Id);
                json.WriteString("role", MemberWords.Of(member.Configured.Role));
                json.WriteString("url", Addresses.Show(member.Member.Url));
                json.WriteNumber("tookMs", Math.Round((decimal)answer.Took.TotalMilliseconds, 3));
                if (answer.View is { } view)
                {
                    json.WritePropertyName("view");
                    json.WriteRawValue(view);
                }
                else
                {
                    json.WriteString("failure", answer.Failure);
                }

                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        return body.WrittenSpan.ToArray();
    }
}
