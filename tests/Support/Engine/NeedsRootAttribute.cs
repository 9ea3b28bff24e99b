using Xunit.v3;

namespace RaftCluster.Tests;

/// <summary>Marks a test that needs root. <c>.ci/run</c> runs the others as an ordinary user.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class NeedsRootAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Needs", "root")];
}
