using Xunit.v3;

namespace RaftCluster.Tests;

/// <summary>
/// Takes the place of <see cref="LongAttribute"/> on a slow test that guards acknowledged writes, rights or the data of
/// a release. Every <c>.ci/run</c> pays for it.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class EssentialAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Tier", "essential")];
}
