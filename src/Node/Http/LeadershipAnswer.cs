using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Elections;

namespace RaftCluster.Node.Http;

/// <summary>What came of a request about who leads, as an answer.</summary>
internal static class LeadershipAnswer
{
    /// <summary>Who leads now, or why nothing changed.</summary>
    public static ValueTask ShowAsync(Call call, LeadershipResult result) => result switch
    {
        LeadershipResult.Done done => ShowLeaderAsync(call, done.Leader),
        _ => call.RefuseAsync(ClusterRequests.ProblemOf(call.Api, result)),
    };

    /// <summary>Who leads now.</summary>
    public static ValueTask ShowLeaderAsync(Call call, Member? leader) => EndAsync(call, json => WriteLeader(json, leader));

    /// <summary>Whether this node is drained, or why nothing changed.</summary>
    public static ValueTask ShowDrainedAsync(Call call, LeadershipResult result) => result switch
    {
        LeadershipResult.Done done => EndAsync(call, json =>
        {
            var status = call.Api.Consensus.Status;
            json.WriteString("node", status.Self.Id);
            json.WriteBoolean("drained", status.IsDrained);
            WriteLeader(json, done.Leader);
        }),
        _ => call.RefuseAsync(ClusterRequests.ProblemOf(call.Api, result)),
    };

    private static void WriteLeader(Utf8JsonWriter json, Member? leader)
    {
        json.WritePropertyName("leader");
        Call.WriteLeader(json, leader);
    }

    private static ValueTask EndAsync(Call call, Action<Utf8JsonWriter> write)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        call.Response.Headers.CacheControl = "no-store";
        var body = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(body))
        {
            json.WriteStartObject();
            write(json);
            json.WriteNumber("term", call.Api.Consensus.Leadership.Term);
            json.WriteEndObject();
        }

        return call.EndAsync(body.WrittenSpan);
    }
}
