using static System.FormattableString;

namespace RaftCluster.Bench.Tables;

/// <summary>Gives both products the same rows and the same work, and prints a line for each figure.</summary>
internal sealed class TablesRun(RaftUsers ours, PostgresUsers theirs, int rows)
{
    public const string Head = "| rows | work | RaftCluster | PostgreSQL | ratio |\n|--:|---|--:|--:|--:|";

    private const int Clients = 8;
    private const int Reads = 16_000;
    private const int Puts = 8_000;

    private readonly int _cities = rows / User.InCity;
    private int _added;

    public async Task MeasureAsync(string csv)
    {
        await ours.StartAsync();
        await theirs.StartAsync();
        await LoadAsync(csv);
        var (email, scans) = (new User(rows / 2).Email, Math.Max(3, 2_000_000 / rows));
        Print(
            "a filter without an index, ms",
            1e3 * await ours.ListAsync(() => $"where=email:eq:{email}", 1, 1, scans),
            1e3 * await theirs.RepeatAsync($"select * from users where email = '{email}';", 1, scans)
        );
        await PutAsync("a put without an index, µs");
        await BuildAsync();
        await ReadAsync();
        await PutAsync("a put with two indexes, µs");
    }

    private async Task LoadAsync(string csv)
    {
        var lines = Enumerable.Range(0, rows).Select(number => new User(number).Csv(_cities));
        await File.WriteAllLinesAsync(csv, lines.Prepend(User.CsvHead));
        Print("a row of a transaction, µs", 1e6 * await ours.TransactAsync(Math.Min(rows, 100_000)));
        Print(
            "a row of an import, µs",
            1e6 * await ours.ImportAsync(csv, rows),
            1e6 * await theirs.RunAsync($"copy users from '{csv}' csv header") / rows
        );
        await theirs.RunAsync("vacuum analyze users");
    }

    private async Task BuildAsync()
    {
        var (memory, usual) = (ours.PeakMemory, await ours.SlowestPutAsync(TimeSpan.FromSeconds(5)));
        var unique = await ours.BuildAsync("email", """{"columns":["email"],"unique":true}""");
        var ordered = await ours.BuildAsync("city", """{"columns":["city","age"]}""");
        Print(
            "the build of a unique index, s",
            unique.Used,
            await theirs.RunAsync("create unique index concurrently on users (email)")
        );
        Print(
            "the build of an index of two columns, s",
            ordered.Used,
            await theirs.RunAsync("create index concurrently on users (city, age)")
        );
        Print("the longer build by the clock, s", Math.Max(unique.Time.TotalSeconds, ordered.Time.TotalSeconds));
        Print("the slowest put in 5 s before them, ms", usual.TotalMilliseconds);
        Print(
            "the slowest put during them, ms",
            Math.Max(unique.Slowest.TotalMilliseconds, ordered.Slowest.TotalMilliseconds)
        );
        Print("peak memory before them, MiB", memory >> 20);
        Print("peak memory after them, MiB", ours.PeakMemory >> 20);
    }

    private async Task ReadAsync()
    {
        await CompareAsync(
            "one row by an index, µs",
            () => $"where=email:eq:{new User(Random.Shared.Next(rows)).Email}",
            1,
            $"\\set n random(0, {rows - 1}) * 2654435761 % 4294967296\n"
                + "select * from users where email = :n || '@example.com';"
        );
        await CompareAsync(
            "20 rows in its order, µs",
            () => $"index=city&where=city:eq:{Random.Shared.Next(_cities)}&order=desc&limit=20",
            20,
            $"\\set n random(0, {_cities - 1})\nselect * from users where city = :n order by age desc limit 20;"
        );

        async Task CompareAsync(string work, Func<string> query, int expected, string script)
        {
            // The first rounds fill the caches.
            await ours.ListAsync(query, expected, Clients, Reads / 2);
            await theirs.RepeatAsync(script, Clients, Reads / 2);
            Print(
                work,
                1e6 * await ours.ListAsync(query, expected, Clients, Reads),
                1e6 * await theirs.RepeatAsync(script, Clients, Reads)
            );
        }
    }

    private async Task PutAsync(string work)
    {
        var script =
            "\\set n random(1, 9000000000000000000)\n"
            + $"\\set city :n % {_cities}\n"
            + $"insert into users values ('v' || :n, :n || '@example.org', 'User', :city, 40, '{User.Note}');";
        await ours.PutAsync(Next, Clients, Puts / 4);
        Print(
            work,
            1e6 * await ours.PutAsync(Next, Clients, Puts),
            1e6 * await theirs.RepeatAsync(script, Clients, Puts)
        );

        (string, string) Next()
        {
            var user = new User(rows + Interlocked.Increment(ref _added));
            return (user.Key, user.Json(_cities));
        }
    }

    private void Print(string work, double our, double? their = null) =>
        Console.WriteLine(Invariant($"| {rows:N0} | {work} | {our:N2} | {their:N2} | {our / their:N2} |"));
}
