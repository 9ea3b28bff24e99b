using System.Text.Json.Serialization;

namespace RaftCluster.Samples.Tasks;

/// <summary>
/// A row of the table <c>tasks</c>. Hours are a sum, so those that two devices book offline both count.
/// </summary>
internal sealed record Job(string Title, decimal Hours = 0, bool Done = false)
{
    public static readonly byte[] Definition =
        """
        {"conflicts":"merge","columns":[{"name":"title","type":"string"},
         {"name":"hours","type":"number","merge":"sum"},{"name":"done","type":"boolean"}]}
        """u8.ToArray();
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Job))]
internal sealed partial class AppJson : JsonSerializerContext;
