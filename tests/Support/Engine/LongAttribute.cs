using Xunit.v3;

namespace RaftCluster.Tests;

/// <summary>
/// Marks a test or class that takes more than a few seconds. A plain <c>dotnet test</c> leaves it out, and
/// <c>.ci/run all</c> runs it.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class LongAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Tier", "long")];
}
