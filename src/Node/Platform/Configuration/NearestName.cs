namespace RaftCluster.Node.Platform.Configuration;

/// <summary>Suggests the known name that a user probably meant by a misspelled one, for error messages.</summary>
internal static class NearestName
{
    private const int MinPrefixLength = 3;

    /// <summary>
    /// The known name with the fewest edits to <paramref name="written"/>; null when none is similar enough.
    /// That allows two edits, or one for every <paramref name="lettersPerEdit"/> letters.
    /// </summary>
    public static string? Of(string written, IEnumerable<string> known, int lettersPerEdit = 2)
    {
        // If the text starts with a known name, the user probably spelled out an abbreviation.
        if (
            known
                .Where(name =>
                    name.Length >= MinPrefixLength && written.StartsWith(name, StringComparison.OrdinalIgnoreCase)
                )
                .MaxBy(name => name.Length) is
            { } prefix
        )
        {
            return prefix;
        }

        if (written.Equals("version", StringComparison.OrdinalIgnoreCase) && !known.Contains("version"))
        {
            // Other stores call a revision a version. By edit distance the nearest name would be "session", which is
            // never meant.
            return known.Contains("rev") ? "rev" : null;
        }

        string? nearest = null;

        // Start just above the limit.
        var fewest = Math.Max(2, written.Length / lettersPerEdit) + 1;
        foreach (var name in known)
        {
            // The difference in length is a lower bound of the distance. Checking it first avoids comparing very long
            // input.
            if (
                Math.Abs(written.Length - name.Length) < fewest
                && EditDistance(written, name) is var edits
                && edits < fewest
            )
            {
                nearest = name;
                fewest = edits;
            }
        }

        return nearest;
    }

    /// <summary>A suffix for an error message: <c>; did you mean x?</c>, or an empty string.</summary>
    public static string Hint(string written, IEnumerable<string> known, int lettersPerEdit = 2) =>
        Of(written, known, lettersPerEdit) is { } name ? $"; did you mean {name}?" : "";

    /// <summary>The Levenshtein distance, ignoring case.</summary>
    private static int EditDistance(string from, string to)
    {
        // Only one row of the usual table is kept: row[n] is the distance from the letters read so far to the first n
        // letters of "to". The diagonal is the previous row's value one column to the left.
        var row = new int[to.Length + 1];
        for (var column = 0; column <= to.Length; column++)
        {
            row[column] = column;
        }

        foreach (var letter in from)
        {
            var diagonal = row[0]++;
            for (var column = 1; column <= to.Length; column++)
            {
                var same = char.ToLowerInvariant(letter) == char.ToLowerInvariant(to[column - 1]);
                // The cheapest of deleting, inserting, and replacing or keeping the letter.
                var edits = Math.Min(Math.Min(row[column], row[column - 1]) + 1, diagonal + (same ? 0 : 1));
                diagonal = row[column];
                row[column] = edits;
            }
        }

        return row[to.Length];
    }
}
