namespace RaftCluster.Bench.Tables;

/// <summary>A row that both products get. Neither index has the order of the keys, and a city has 100 users.</summary>
internal readonly record struct User(int Number)
{
    public const string CsvHead = "key,email,name,city,age,note";
    public const int InCity = 100;
    public const string Note = "Prefers letters to calls and is away on Fridays";

    public string Key => $"u{Number:d8}";

    /// <summary>The factor is odd, so the addresses all differ.</summary>
    public string Email => $"{Number * 2654435761L % 4294967296}@example.com";

    private int Age => 18 + (Number % 71);

    public string Csv(int cities) => $"{Key},{Email},User {Number},{Number % cities},{Age},{Note}";

    public string Json(int cities) =>
        $$"""{"email":"{{Email}}","name":"User {{Number}}","city":{{Number % cities}},"""
        + $$""" "age":{{Age}},"note":"{{Note}}"}""";
}
