namespace RaftCluster.Node.Http.Access;

/// <summary>
/// <c>GET /v1/node/callers</c>: the callers that caused the most load on this node in the last minute, the busiest
/// first. It reads only local counters, so it works in any state of the cluster.
/// </summary>
internal static class ReadCallers
{
    /// <summary>Handles the request.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            return call.RejectAsync(problem);
        }

        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.Headers.CacheControl = "no-store";
        return call.EndJsonAsync(json =>
        {
            json.WriteStartArray("items");
            foreach (var (name, usage, open) in call.Api.Accounts.Busiest())
            {
                json.WriteStartObject();
                json.WriteString("name", name);
                json.WriteNumber("requests", usage.Requests);
                json.WriteNumber("writeBytes", usage.WriteBytes);
                json.WriteNumber("readBytes", usage.ReadBytes);
                json.WriteNumber("open", open);
                json.WriteNumber("refused", usage.Rejected);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }
}
