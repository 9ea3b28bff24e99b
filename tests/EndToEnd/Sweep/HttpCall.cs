using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Web;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http.OpenApi;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>An operation of <c>openapi.json</c>.</summary>
internal sealed class HttpCall : Call
{
    private readonly HttpMethod _method;
    private readonly string _path;
    private readonly Dictionary<string, string> _places = [];

    private HttpCall(JsonNode operation)
    {
        _method = HttpMethod.Parse(operation.GetPropertyName());
        _path = operation.Parent!.GetPropertyName();
        JsonNode?[] parameters =
        [
            .. operation.Parent["parameters"]?.AsArray() ?? [],
            .. operation["parameters"]?.AsArray() ?? [],
        ];
        foreach (var parameter in parameters.Select(parameter => Shape.Resolve(parameter!)))
        {
            var name = $"{parameter["name"]}";
            _places[name] = $"{parameter["in"]}";
            Shape.Members[name] = Shape.Of(parameter["schema"]);
            if (_places[name] == "path")
            {
                Shape.Required.Add(name);
            }
        }

        if (operation["requestBody"]?["content"]?[0] is { } body)
        {
            Shape.Members["body"] = Shape.Of(body["schema"]);
            if (body.GetPropertyName() != "application/json")
            {
                _places["Content-Type"] = "header";
                Shape.Members["Content-Type"] = new() { Words = { "text/plain; a=b", "application/octet-stream" } };
            }
        }
    }

    /// <summary>The operations by their ids.</summary>
    public static Dictionary<string, HttpCall> All { get; } =
        JsonNode.Parse(OpenApiDocument.Generate(NodeFeatures.AllRoutes))!["paths"]!
            .AsObject()
            .SelectMany(path => path.Value!.AsObject().Where(verb => verb.Key != "head").Select(verb => verb.Value))
            .OfType<JsonObject>()
            .ToDictionary(operation => $"{operation["operationId"]}", operation => new HttpCall(operation));

    public override HttpRequestMessage Encode(string node, JsonObject request)
    {
        var message = new HttpRequestMessage { Method = _method };
        if (request.TryGetPropertyValue("body", out var body))
        {
            var json = JsonOf(body).Replace(NotUnicode, @"\ud800", StringComparison.Ordinal);
            message.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(json));
            message.Content.Headers.TryAddWithoutValidation(
                "Content-Type",
                HeaderOf(request["Content-Type"] ?? "application/json")
            );
        }

        var path = _path;
        List<string> query = [];
        foreach (var (name, value) in request.Where(field => field.Key != "body"))
        {
            switch (_places[name])
            {
                case "path":
                    path = path.Replace($"{{{name}}}", Escape(value), StringComparison.Ordinal);
                    break;
                case "query":
                    query.AddRange(
                        (value is JsonArray items ? items.ToArray() : [value]).Select(item => $"{name}={Escape(item)}")
                    );
                    break;
                default:
                    message.Headers.TryAddWithoutValidation(name, HeaderOf(value));
                    break;
            }
        }

        message.RequestUri = new Uri(
            $"{node}{path}?{string.Join('&', query)}".TrimEnd('?'),
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
        );
        return message;
    }

    public override Reply Decode(HttpResponseMessage response, byte[]? body)
    {
        var isJson =
            response.Content.Headers.ContentType?.MediaType is "application/json" or "application/problem+json";
        // A row of kv has whatever bytes and type its writer gave it.
        var isUsers =
            response.IsSuccessStatusCode
            && _path.EndsWith("{key}", StringComparison.Ordinal)
            && response.RequestMessage!.RequestUri!.OriginalString.Contains("/kv/", StringComparison.Ordinal);
        try
        {
            // JsonNode can't read the lone surrogate that NotUnicode became.
            var json =
                isJson && !isUsers && body is [_, ..]
                    ? Parse(Encoding.UTF8.GetString(body).Replace("ud800", "u00a4", StringComparison.Ordinal))
                    : null;
            var isWrongIndex =
                _path.EndsWith("/verify", StringComparison.Ordinal)
                && (long?)json?["missing"] + (long?)json?["extra"] > 0;
            return new Reply(
                response.IsSuccessStatusCode,
                isWrongIndex ? JsonOf(json) : $"{response.StatusCode} {(json as JsonObject)?["detail"]}",
                json,
                IsFault: isWrongIndex || response.StatusCode == HttpStatusCode.InternalServerError
            );
        }
        catch (JsonException malformed)
        {
            return new Reply(IsAccepted: false, $"the response is not JSON: {malformed.Message}", IsFault: true);
        }
    }

    private static string HeaderOf(JsonNode? value) => TextOf(value).ReplaceLineEndings(" ").Replace('\0', ' ');

    private static string Escape(JsonNode? value) =>
        HttpUtility.UrlEncode(BytesOf(value)).Replace("+", "%20", StringComparison.Ordinal);
}
