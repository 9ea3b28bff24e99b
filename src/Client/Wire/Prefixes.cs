namespace RaftCluster.Client;

/// <summary>
/// Validates key prefixes. Users often end one with <c>*</c>, which is an ordinary character here and not a wildcard.
/// </summary>
internal static class Prefixes
{
    /// <summary>The error for an empty prefix in a delete. A missing setting gives such a prefix.</summary>
    internal const string EmptyInDelete = "The prefix must not be empty. To delete every row, use DeleteAllAsync.";

    /// <summary>Rejects a prefix that ends in <c>*</c>, because it would match almost no key.</summary>
    /// <param name="prefix">The key prefix.</param>
    /// <param name="what">The prefix's purpose, for the start of the error message.</param>
    /// <param name="parameter">The parameter's name, for the exception.</param>
    /// <exception cref="ArgumentException">It ends in <c>*</c>.</exception>
    internal static string Checked(string prefix, string what, string parameter)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        return prefix.EndsWith('*')
            ? throw new ArgumentException(
                $"{what} is a key prefix, not a pattern: write '{prefix.TrimEnd('*')}' instead of '{prefix}'.",
                parameter
            )
            : prefix;
    }
}
