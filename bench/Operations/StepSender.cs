using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Bench.Cost;

namespace RaftCluster.Bench.Operations;

/// <summary>Fills in the placeholders of a request, and sends it.</summary>
internal sealed partial class StepSender(IPEndPoint node, IPEndPoint otherSite, CancellationToken stop) : IDisposable
{
    private const int MaxAttempts = 100;

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly GrpcChannel _grpc = new(node);
    private readonly int[] _unusedPorts = [.. FreePorts.Find(2)];
    private readonly Dictionary<(string Api, string Name), JsonElement> _fields = [];

    public OperationStep Fill(OperationStep step, int round, double listScale = 1)
    {
        return step with { Path = FillText(step.Path), Body = FillText(step.Body) };

        string FillText(string text)
        {
            text = new StringBuilder(text)
                .Replace("<n>", $"{round}")
                .Replace("<us>", $"http://{otherSite}")
                .Replace("<unused>", $"127.0.0.1:{_unusedPorts[0]}")
                .Replace("<unused-peer>", $"127.0.0.1:{_unusedPorts[1]}")
                .ToString();
            text = Field().Replace(text, name => $"{_fields.GetValueOrDefault((ApiOf(step), name.Value[1..]))}");
            text = List().Replace(text, list => Repeat(list.Groups[2].Value, (int)(NumberIn(list) * listScale)));
            text = RandomText().Replace(text, static length => Random.Shared.GetHexString(NumberIn(length)));
            return Base64()
                .Replace(text, static plain => Convert.ToBase64String(Encoding.UTF8.GetBytes(plain.Groups[1].Value)));
        }

        string Repeat(string item, int count) =>
            string.Join(
                ',',
                Enumerable
                    .Range(round * count, count)
                    .Select(at => item.Replace("<i>", $"{at}", StringComparison.Ordinal))
            );
    }

    /// <summary>Sends a filled request; false if it is meant to find a limit, and has exceeded one.</summary>
    /// <exception cref="IOException">It was rejected for another reason.</exception>
    public async Task<bool> SendAsync(OperationStep step)
    {
        if (step.Method == "GRPC")
        {
            await _grpc.CallAsync(step.Path, new Message(Convert.FromHexString(step.Body)), stop);
            return true;
        }

        for (var attempt = 1; ; attempt++)
        {
            using var request = new HttpRequestMessage(new HttpMethod(step.Method), $"http://{node}{step.Path}")
            {
                Content = step.Body.Length == 0 ? null : new StringContent(step.Body, null, "application/json"),
                Headers = { { "Raft-Wait", "60s" } },
            };
            using var response = await _http.SendAsync(request, stop);
            var text = await response.Content.ReadAsStringAsync(stop);
            if (response.IsSuccessStatusCode)
            {
                Remember(ApiOf(step), text is ['{', ..] ? JsonElement.Parse(text) : default);
                return true;
            }

            var exceedsLimit =
                response.StatusCode is HttpStatusCode.RequestEntityTooLarge or HttpStatusCode.TooManyRequests
                || text.Contains("lease-full", StringComparison.Ordinal);
            if (exceedsLimit && step.Kind is StepKind.Largest or StepKind.UpToLimit)
            {
                return false;
            }

            var isTemporary =
                response.StatusCode == HttpStatusCode.ServiceUnavailable
                || text.Contains("leader-not-changed", StringComparison.Ordinal)
                || text.Contains("\"retryable\":true", StringComparison.Ordinal);
            if (!isTemporary || attempt == MaxAttempts)
            {
                throw new IOException($"{step.Method} {step.Path}: {text.Trim()}");
            }

            await Task.Delay(50, stop);
        }
    }

    public void Dispose()
    {
        _http.Dispose();
        _grpc.Dispose();
    }

    private static string ApiOf(OperationStep step) => step.Path[.."/v1".Length];

    private static int NumberIn(Match match) => int.Parse(match.Groups[1].ValueSpan, provider: null);

    /// <summary>Goes backwards, so that the first field of a name wins. Of etcd's lists it needs none.</summary>
    private void Remember(string api, JsonElement json)
    {
        if (json.ValueKind == JsonValueKind.Array && api == "/v1")
        {
            Remember(api, json.EnumerateArray().FirstOrDefault());
        }
        else if (json.ValueKind == JsonValueKind.Object)
        {
            foreach (var property in json.EnumerateObject().Reverse())
            {
                Remember(api, property.Value);
                _fields[(api, property.Name)] = property.Value;
            }
        }
    }

    [GeneratedRegex(@"@\w+")]
    private static partial Regex Field();

    [GeneratedRegex(@"\((\d+) x (.*?)\)")]
    private static partial Regex List();

    [GeneratedRegex(@"<text:(\d+)>")]
    private static partial Regex RandomText();

    [GeneratedRegex("<64:(.*?)>")]
    private static partial Regex Base64();
}
