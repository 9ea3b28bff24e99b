namespace RaftCluster.StateMachine.Versions;

/// <summary>
/// How a table resolves concurrent versions of a row: those whose writers did not know of each other.
/// </summary>
public enum ConflictRule : byte
{
    /// <summary>The latest stamp wins, and the others are gone.</summary>
    Newest = 0,

    /// <summary>
    /// All concurrent versions stay until a write sends a context that covers them. Reads return the newest.
    /// </summary>
    Record = 1,

    /// <summary>
    /// Like <see cref="Record"/>, but while a row has several versions, a write must send a context that names those
    /// which it replaces.
    /// </summary>
    Prompt = 2,

    /// <summary>
    /// Only one site, the row's home, writes it, so there are no concurrent versions. If the home was taken from a site
    /// that kept writing, it acts like <see cref="Record"/>.
    /// </summary>
    Home = 3,

    /// <summary>Each column is merged by itself.</summary>
    Merge = 4,
}

public static class ConflictRules
{
    /// <summary>The names, in the order of the rules.</summary>
    public static IReadOnlyList<string> Names { get; } = ["newest", "record", "prompt", "home", "merge"];

    public static string Name(this ConflictRule rule) => Names[(int)rule];

    /// <summary>Whether a row may have several versions.</summary>
    public static bool KeepsConcurrentVersions(this ConflictRule rule) =>
        rule is not (ConflictRule.Newest or ConflictRule.Merge);

    public static bool TryParse(string? name, out ConflictRule rule)
    {
        for (var at = 0; at < Names.Count; at++)
        {
            if (Names[at] == name)
            {
                rule = (ConflictRule)at;
                return true;
            }
        }

        rule = default;
        return false;
    }
}
