using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Reads, validates and writes the part of a definition that makes a table leaderless:
/// <code>
/// {"leaderless":{"w":1,"r":1,"sloppy":true,"ttl":"30m"},"conflicts":"record"}
/// </code>
/// Each member may be left out. w and r are the write and read quorums, where null means a majority. A placed table
/// also has n, the number of replicas, and its number of partitions. A TTL of 0 means no expiry.
/// </summary>
/// <remarks>
/// The quorum "all" is the number -1 (<c>LeaderlessSettings.All</c>). A table with 0 partitions is not placed: every
/// voter stores all its rows. A table is shared if its <c>Sites</c> is not empty. The methods that validate return the
/// error, or null.
/// </remarks>
internal static class LeaderlessDefinition
{
    public static ValidationError? Read(JsonElement json, out LeaderlessSettings? settings)
    {
        var reader = new ObjectReader(json, inTextOrder: true);
        var n = reader.Parse<int?>("n", PlacedDefinition.ReadReplicaCount, absent: null);
        var partitions = reader.Parse("partitions", PlacedDefinition.ReadPartitions, absent: 0);
        var w = reader.Parse<int?>("w", ReadQuorum, absent: null);
        var r = reader.Parse<int?>("r", ReadQuorum, absent: null);
        settings = new LeaderlessSettings(w, r, Sloppy: reader.Flag("sloppy"), n)
        {
            TtlMs = reader.Parse("ttl", ReadTtl, absent: 0L),
            Partitions = partitions,
        };
        reader.End();
        return reader.Fault;
    }

    public static ValidationError? Read(JsonElement json, out ConflictRule? rule)
    {
        rule = null;
        var name = json.ValueKind == JsonValueKind.String ? json.GetString() : null;
        // Find the rule's own spelling, so that any letter case is accepted.
        var word = ConflictRules.Names.FirstOrDefault(each => each.Equals(name, StringComparison.OrdinalIgnoreCase));
        if (ConflictRules.TryParse(word, out var known))
        {
            rule = known;
            return null;
        }

        return new ValidationError("", $"must be one of {string.Join(", ", ConflictRules.Names)}");
    }

    /// <summary>
    /// Rejects settings that a table without a leader can't have, and conflict rules that a plain table can't have.
    /// </summary>
    /// <param name="definition">The definition, as far as it was read.</param>
    /// <param name="conflicts">The specified conflict rule; null if omitted.</param>
    public static ValidationError? Check(TableDefinition definition, ConflictRule? conflicts)
    {
        if (definition.Leaderless is null)
        {
            // Only a shared table with a leader has concurrent writes, and so a conflict rule. The exception is merge,
            // by which a plain table also merges the writes that devices upload.
            return conflicts is null or ConflictRule.Merge || !definition.Sites.IsEmpty
                ? null
                : new ValidationError(
                    "conflicts",
                    "applies only to leaderless tables and shared tables: add \"leaderless\":{} or \"sites\":[…]"
                );
        }

        if (definition.Conflicts == ConflictRule.Home)
        {
            return new ValidationError(
                "conflicts",
                "can't be home in a leaderless table: that rule needs a table with a leader"
            );
        }

        if (definition.Key == TableKey.Revision)
        {
            return new ValidationError(
                "key",
                "can't be revision in a leaderless table, which has no order of writes: leave it out, and POST "
                    + "generates a UUID"
            );
        }

        if (definition.MaxRows is not null)
        {
            return new ValidationError("maxRows", "can't be enforced in a leaderless table: no node knows all writes");
        }

        if (definition.MaxBytes is not null)
        {
            return new ValidationError("maxBytes", "can't be enforced in a leaderless table: no node knows all writes");
        }

        return null;
    }

    /// <summary>
    /// Rejects a change that adds or removes <c>leaderless</c>, or that changes a conflict rule on which the stored
    /// rows depend.
    /// </summary>
    public static ValidationError? CheckChange(TableDefinition before, TableDefinition requested)
    {
        if ((before.Leaderless is null) != (requested.Leaderless is null))
        {
            return new ValidationError(
                "leaderless",
                before.Leaderless is null
                    ? "can't be added to a table that has a leader: create a new table"
                    : "can't be removed from a table: create a new one"
            );
        }

        // The rule determines how a row's versions are stored. A table that starts or stops being shared has none to
        // keep, so only then may its rule change.
        var staysShared = !before.Sites.IsEmpty && !requested.Sites.IsEmpty;
        var storesByConflictRule = staysShared || before.Leaderless is not null;
        if (before.Conflicts != requested.Conflicts && storesByConflictRule)
        {
            return new ValidationError(
                "conflicts",
                $"can't change: it is {before.Conflicts.Name()}, and the stored rows depend on that rule"
            );
        }

        return null;
    }

    /// <summary>
    /// Writes <c>leaderless</c> and <c>conflicts</c>. A table with a leader gets only the latter, and only if it is
    /// shared or has the rule merge.
    /// </summary>
    public static void Write(Utf8JsonWriter json, TableDefinition definition)
    {
        if (definition.Leaderless is not { } settings)
        {
            if (!definition.Sites.IsEmpty || definition.Conflicts == ConflictRule.Merge)
            {
                json.WriteString("conflicts", definition.Conflicts.Name());
            }

            return;
        }

        json.WriteStartObject("leaderless");
        if (settings is { Partitions: > 0, N: { } n })
        {
            json.WriteNumber("n", n);
            json.WriteNumber("partitions", settings.Partitions);
        }

        WriteQuorum(json, "w", settings.W);
        WriteQuorum(json, "r", settings.R);
        if (settings.Sloppy)
        {
            json.WriteBoolean("sloppy", true);
        }

        if (settings.TtlMs > 0)
        {
            json.WriteString("ttl", Duration.Format(TimeSpan.FromMilliseconds(settings.TtlMs)));
        }

        json.WriteEndObject();
        json.WriteString("conflicts", definition.Conflicts.Name());
    }

    /// <summary>Reads a stored definition, which needs no validation. Returns null for a table with a leader.</summary>
    public static LeaderlessSettings? Stored(JsonElement definition, out ConflictRule conflicts)
    {
        conflicts = ConflictRule.Newest;
        if (definition.TryGetProperty("conflicts", out var rule))
        {
            _ = ConflictRules.TryParse(rule.GetString(), out conflicts);
        }

        if (!definition.TryGetProperty("leaderless", out var settings))
        {
            return null;
        }

        return new LeaderlessSettings(
            W: settings.TryGetProperty("w", out var w) ? StoredQuorum(w) : null,
            R: settings.TryGetProperty("r", out var r) ? StoredQuorum(r) : null,
            // This member is written only if it is true.
            Sloppy: settings.TryGetProperty("sloppy", out _),
            N: settings.TryGetProperty("n", out var n) ? n.GetInt32() : null
        )
        {
            Partitions = settings.TryGetProperty("partitions", out var partitions) ? partitions.GetInt32() : 0,
            TtlMs = settings.TryGetProperty("ttl", out var ttl) ? RowTtl.Read(ttl.GetString()!) ?? 0 : 0,
        };
    }

    private static ValidationError? ReadTtl(JsonElement json, out long milliseconds)
    {
        // 0 means no expiry, and null an invalid value.
        var read = json.ValueKind switch
        {
            JsonValueKind.Null => 0,
            JsonValueKind.String => RowTtl.Read(json.GetString()!),
            _ => null,
        };
        milliseconds = read ?? 0;
        return read is null ? new ValidationError("", $"must be {RowTtl.Form}") : null;
    }

    // A majority (null) is the default, and is left out.
    private static void WriteQuorum(Utf8JsonWriter json, string name, int? count)
    {
        if (count == LeaderlessSettings.All)
        {
            json.WriteString(name, "all");
        }
        else if (count is { } number)
        {
            json.WriteNumber(name, number);
        }
    }

    // The only word that is stored is "all".
    private static int StoredQuorum(JsonElement json) =>
        json.ValueKind == JsonValueKind.String ? LeaderlessSettings.All : json.GetInt32();

    private static ValidationError? ReadQuorum(JsonElement json, out int? count)
    {
        var word = json.ValueKind == JsonValueKind.String ? json.GetString()!.ToUpperInvariant() : null;
        if (word is "ALL" or "MAJORITY" or "QUORUM")
        {
            count = word == "ALL" ? LeaderlessSettings.All : null;
            return null;
        }

        // Accept -1 too, which is how the .NET client's constant for "all" arrives.
        count = WholeNumber.IntOf(json) is { } read && read is >= 1 or LeaderlessSettings.All ? read : null;
        return count is not null
            ? null
            : new ValidationError("", "must be a number of replicas (1 or more), \"majority\" or \"all\"");
    }

    /// <summary>The steps that a patch of a row may have. A name's index is its <c>StepKind</c>.</summary>
    public static readonly string[] StepNames = ["patch", "add", "addElement", "removeElement"];
}
