using System.Text;
using System.Text.Json;

namespace RaftCluster.Chaos.Workloads;

/// <summary>A complete HTTP response.</summary>
/// <param name="Status">Its status.</param>
/// <param name="Headers">Its headers, by their names in any case.</param>
/// <param name="Body">Its body.</param>
internal sealed record HttpAnswer(int Status, IReadOnlyDictionary<string, string> Headers, byte[] Body)
{
    /// <summary>The body as text.</summary>
    public string Text => Encoding.UTF8.GetString(Body);

    /// <summary>
    /// The write's outcome according to a problem response; null if it has none, or is not a problem.
    /// </summary>
    public string? Outcome
    {
        get
        {
            if (
                Headers
                    .GetValueOrDefault("Content-Type")
                    ?.StartsWith("application/problem+json", StringComparison.Ordinal) != true
            )
            {
                return null;
            }

            using var json = JsonDocument.Parse(Body);
            return json.RootElement.TryGetProperty("outcome", out var outcome) ? outcome.GetString() : null;
        }
    }
}
