using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>What came of a request about who leads, as an answer.</summary>
internal static class LeadershipAnswer
{
    public static ValueTask ShowAsync(Call call, Result.Led led)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        call.Response.Headers.CacheControl = "no-store";
        var body = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(body))
        {
            json.WriteStartObject();
            if (led.IsDrained is { } isDrained)
            {
                json.WriteString("node", call.Api.Options.Node);
                json.WriteBoolean("drained", isDrained);
            }

            json.WritePropertyName("leader");
            Call.WriteLeader(json, led.Leader);
            json.WriteNumber("term", led.Term);
            json.WriteEndObject();
        }

        return call.EndAsync(body.WrittenSpan);
    }
}
