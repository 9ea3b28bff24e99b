using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Sites;

namespace RaftCluster.Node.Http.Sites;

/// <summary><c>GET /v1/sites</c>: the other sites, and how far each has been heard, which the leader knows.</summary>
internal static class SiteList
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call) => call.Query.RefuseRest() is { } problem
        ? call.RefuseAsync(problem)
        : LeaderCalls.AnswerAsync(call, static async (call, _) =>
        {
            if (call.Api.Consensus.Leadership.Role != Role.Leader)
            {
                return false;
            }

            await ShowAsync(call);
            return true;
        });

    private static ValueTask ShowAsync(Call call)
    {
        using var rows = call.Api.Store.Read();
        var (own, others) = SiteRow.ReadAll(rows);
        var conflicts = call.Api.Store.Conflicts;
        call.SetHeaders(StatusCodes.Status200OK, rows.Position.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", own?.Name);
            json.WriteNumber("conflicts", conflicts.Open);
            json.WriteNumber("lost", conflicts.Lost.Values.Sum());
            json.WriteStartArray("items");
            foreach (var site in others)
            {
                var link = call.Api.Sites?.Find(site.Name);
                var state = link?.State;
                json.WriteStartObject();
                json.WriteString("name", site.Name);
                json.WriteStartArray("urls");
                foreach (var url in site.Urls)
                {
                    json.WriteStringValue(Addresses.Show(url));
                }

                json.WriteEndArray();
                json.WriteString("id", site.Id?.ToString("x16", CultureInfo.InvariantCulture));
                if (state?.Heard is { } heard)
                {
                    json.WriteNumber("heardMsAgo", (long)call.Api.Time.GetElapsedTime(heard).TotalMilliseconds);
                }

                json.WriteNumber("behind", state?.Behind ?? 0);
                json.WriteNumber("lagMs", (long)(link?.Lag.TotalMilliseconds ?? 0));
                json.WriteString("waits", state is null ? "the leader has just begun" : state.Waits);
                json.WriteString("reason", state is null ? "starting" : state.Waits is null ? null : LinkFault.NameOf(state.Reason));
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }
}
