namespace RaftCluster.Client;

/// <summary>How keys begin, as others write it: with a <c>*</c> at the end, which is a letter like any other here.</summary>
internal static class Prefixes
{
    /// <summary>Refuses what would protect or allow nothing, since hardly any key has the letter.</summary>
    /// <param name="prefix">How keys begin.</param>
    /// <param name="what">What it is for, at the beginning of a sentence.</param>
    /// <param name="parameter">Where it came in.</param>
    /// <exception cref="ArgumentException">It ends in <c>*</c>.</exception>
    internal static string Checked(string prefix, string what, string parameter)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        return prefix.EndsWith('*')
            ? throw new ArgumentException($"{what} is a key prefix, not a pattern: write '{prefix.TrimEnd('*')}' instead of '{prefix}'.", parameter)
            : prefix;
    }
}
