using System.Collections.Immutable;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// Merges sets of dots, as in an observed-remove set. A dot is the stamp (time and writer) of a write that added
/// something, such as a set's element or a whole row, and was not undone. The thing exists as long as one dot is left.
/// </summary>
/// <remarks>
/// For example, one replica has the dot A1 for an element, and the other has no dot for it. If the other's version
/// vector covers A1, it has removed the element, so the dot goes. Otherwise it has not received the addition yet, so
/// the dot stays.
/// </remarks>
internal static class Dots
{
    /// <summary>
    /// Merges the dots of two replicas. A dot that only one has stays if the other has not seen it; otherwise the other
    /// has removed it.
    /// </summary>
    public static ImmutableArray<Stamp> Merge(
        ImmutableArray<Stamp> dots,
        VersionVector seen,
        ImmutableArray<Stamp> otherDots,
        VersionVector otherSeen
    )
    {
        if (dots.SequenceEqual(otherDots))
        {
            return dots;
        }

        var kept = dots.Where(dot => otherDots.Contains(dot) || !otherSeen.Has(dot)).ToList();
        kept.AddRange(otherDots.Where(dot => !dots.Contains(dot) && !seen.Has(dot)));
        kept.Sort();
        return [.. kept];
    }
}
