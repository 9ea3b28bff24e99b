using System.Text;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>What a server answered.</summary>
/// <param name="Message">The message; null when it refused.</param>
/// <param name="Rest">Everything else, as a text that is to be equal: the refusal, or how the JSON is made up.</param>
internal sealed record Reply(IMessage? Message, string Rest);

/// <summary>How a server is asked: by the JSON gateway, and over gRPC.</summary>
internal readonly record struct Server(string Name, HttpClient Http, HttpClient Http2);

/// <summary>One run of requests with one server.</summary>
internal sealed class Conversation
{
    private static readonly ByteString _all = ByteString.CopyFrom(0);
    private static readonly JsonFormatter _formatter = new(
        JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true)
    );
    private static readonly JsonParser _parser = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    private readonly string _name;
    private readonly HttpClient _http;
    private readonly EtcdClient _client;

    private Conversation(Server server, EtcdClient client, long revision) =>
        (_name, _http, _client, Numbers) = (server.Name, server.Http, client, new Numbers(revision));

    /// <summary>What the server calls the run's revisions and leases.</summary>
    public Numbers Numbers { get; }

    /// <summary>Begins with no rows and no leases.</summary>
    /// <param name="server">The server.</param>
    public static async Task<Conversation> BeginAsync(Server server)
    {
        var client = new EtcdClient(server.Http2);
        var left = await client.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest());
        foreach (var lease in left.Leases)
        {
            await client.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = lease.ID });
        }

        await client.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = _all });
        var cleared = await client.CallAsync<DeleteRangeResponse>(
            "KV/DeleteRange",
            new DeleteRangeRequest { Key = _all, RangeEnd = _all }
        );
        return new Conversation(server, client, cleared.Header.Revision);
    }

    /// <summary>Opens the run's stream of watches.</summary>
    public async Task<WatchTalk> WatchAsync() =>
        await WatchTalk.OpenAsync(_name, await _client.OpenAsync("Watch/Watch"), Numbers);

    /// <summary>Asks.</summary>
    public async Task<Reply> AskAsync(Step step)
    {
        var request = Numbers.ToServer(step.Request);
        if (step.Json is { } path)
        {
            return await AskByJsonAsync(path, request, step.Answers!);
        }

        var (answer, status) = await _client.AskAsync(step.Method, request);
        return status == EtcdStatus.Ok
            ? new Reply(step.Answers!.ParseFrom(answer.Span), "")
            : new Reply(null, $"{status.Code}: {status.Text}");
    }

    private async Task<Reply> AskByJsonAsync(string path, IMessage request, MessageParser answers)
    {
        using var content = new StringContent(_formatter.Format(request));
        using var answer = await _http.PostAsync($"/v3/{path}", content);
        var text = await answer.Content.ReadAsStringAsync();
        if (!answer.IsSuccessStatusCode)
        {
            // Newer gateways leave out "error", which older ones send with the message.
            using var refusal = JsonDocument.Parse(text);
            return new Reply(
                null,
                $"HTTP {(int)answer.StatusCode}: {refusal.RootElement.GetProperty("code")} {refusal.RootElement.GetProperty("message")}"
            );
        }

        using var json = JsonDocument.Parse(text);
        return new Reply(
            (IMessage)_parser.Parse(text, answers.ParseFrom(ByteString.Empty).Descriptor),
            Shape(json.RootElement)
        );
    }

    /// <summary>Which members there are and of which types, since a client may look for those alone.</summary>
    private static string Shape(JsonElement json)
    {
        var text = new StringBuilder();
        Add(json);
        return text.ToString();

        void Add(JsonElement value)
        {
            switch (value.ValueKind)
            {
                case JsonValueKind.Object:
                    text.Append('{');
                    foreach (
                        var member in value
                            .EnumerateObject()
                            .OrderBy(static member => member.Name, StringComparer.Ordinal)
                    )
                    {
                        text.Append(member.Name).Append(':');
                        Add(member.Value);
                    }

                    text.Append('}');
                    break;
                case JsonValueKind.Array:
                    text.Append('[');
                    foreach (var item in value.EnumerateArray())
                    {
                        Add(item);
                    }

                    text.Append(']');
                    break;
                default:
                    text.Append(value.ValueKind).Append(' ');
                    break;
            }
        }
    }
}
