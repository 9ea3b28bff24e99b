using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>A response of either protocol.</summary>
/// <param name="IsAccepted">Whether the request succeeded.</param>
/// <param name="Detail">The reason of a rejection.</param>
/// <param name="Json">The body, if it is one message.</param>
/// <param name="IsFault">Whether the response shows a bug.</param>
internal sealed record Reply(bool IsAccepted, string Detail, JsonNode? Json = null, bool IsFault = false);

/// <summary>Something that clients can call. Its request is a JSON object of the parameters and <c>body</c>.</summary>
internal abstract class Call
{
    /// <summary>Becomes a lone surrogate in JSON, and a byte that is not UTF-8 elsewhere.</summary>
    public const string NotUnicode = "¤";

    private static readonly JsonSerializerOptions _options = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        MaxDepth = 1000,
    };

    public Shape Shape { get; } = new();

    public static Call Named(string name) => HttpCall.All.TryGetValue(name, out var call) ? call : new EtcdCall(name);

    public static JsonNode? Parse(string json) => JsonNode.Parse(json, documentOptions: new() { MaxDepth = 1000 });

    public static string JsonOf(JsonNode? node) => node?.ToJsonString(_options) ?? "null";

    public static string TextOf(JsonNode? node) =>
        node?.GetValueKind() == JsonValueKind.String ? (string)node! : JsonOf(node);

    public abstract HttpRequestMessage Encode(string node, JsonObject request);

    /// <param name="response">The response.</param>
    /// <param name="body">Null if the node still had the stream open.</param>
    public abstract Reply Decode(HttpResponseMessage response, byte[]? body);

    protected static byte[] BytesOf(JsonNode? node)
    {
        var text = TextOf(node);
        return text.Contains(NotUnicode, StringComparison.Ordinal)
            ? Encoding.Latin1.GetBytes(text.Replace(NotUnicode, "ÿ", StringComparison.Ordinal))
            : Encoding.UTF8.GetBytes(text);
    }
}
