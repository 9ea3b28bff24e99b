using RaftCluster.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <content>What conditions hold.</content>
public abstract partial class TransactionConformance
{
    // subject → comparison → number → holds for a row at revision 3, made at 2, version 2 → holds for none
    public static TheoryData<ConditionSubject, Comparison, long, bool, bool> Numbers =>
        new()
        {
            { ConditionSubject.Revision, Comparison.Equal, 3, true, false },
            { ConditionSubject.Revision, Comparison.Equal, 0, false, true },
            { ConditionSubject.Revision, Comparison.NotEqual, 3, false, true },
            { ConditionSubject.Version, Comparison.Less, 2, false, true },
            { ConditionSubject.Version, Comparison.LessOrEqual, 2, true, true },
            { ConditionSubject.Created, Comparison.Greater, 1, true, false },
            { ConditionSubject.Created, Comparison.GreaterOrEqual, 2, true, false },
            { ConditionSubject.Created, Comparison.GreaterOrEqual, 3, false, false },
            { ConditionSubject.Exists, Comparison.Equal, 1, true, false },
            { ConditionSubject.Exists, Comparison.Equal, 0, false, true },
        };

    [Theory]
    [MemberData(nameof(Numbers))]
    public void A_condition_on_a_number_is_decided_on_the_row(
        ConditionSubject subject,
        Comparison comparison,
        long number,
        bool ofRow,
        bool ofNone
    )
    {
        Store.Do(Put("other"), Put("a"), Put("a"));
        Assert.Equal(ofRow, Holds(Condition.OnNumber(Table, Bytes("a"), subject, comparison, number)));
        Assert.Equal(ofNone, Holds(Condition.OnNumber(Table, Bytes("none"), subject, comparison, number)));
    }

    // the value's column n → comparison → what is named → holds
    public static TheoryData<string, Comparison, string, bool> Columns =>
        new()
        {
            { "{\"n\":5}", Comparison.Equal, "5.0", true },
            { "{\"n\":1e2}", Comparison.Equal, "100", true },
            { "{\"n\":9007199254740993}", Comparison.Greater, "9007199254740992", true },
            { "{\"n\":0.1}", Comparison.Less, "0.10000000000000000000001", true },
            { "{\"n\":-5}", Comparison.Less, "-4", true },
            { "{\"n\":\"b\"}", Comparison.Greater, "\"a\"", true },
            { "{\"n\":\"\\u0061\"}", Comparison.Equal, "\"a\"", true },
            { "{\"n\":\"5\"}", Comparison.Equal, "5", false },
            { "{\"n\":\"5\"}", Comparison.NotEqual, "5", true },
            { "{\"n\":\"5\"}", Comparison.LessOrEqual, "5", false },
            { "{\"n\":false}", Comparison.Less, "true", true },
            { "{\"n\":null}", Comparison.Equal, "null", true },
            { "{\"m\":1}", Comparison.Equal, "null", true },
            { "{\"m\":1}", Comparison.Less, "5", false },
            { "{\"n\":[1,{\"a\":1,\"b\":2}]}", Comparison.Equal, "[1.0,{\"b\":2,\"a\":1}]", true },
            { "{\"n\":[1,2]}", Comparison.Equal, "[1]", false },
            { "no object", Comparison.Equal, "null", true },
            { "[1]", Comparison.Equal, "null", true },
        };

    [Theory]
    [MemberData(nameof(Columns))]
    public void A_condition_on_a_column_compares_json(string value, Comparison comparison, string named, bool holds)
    {
        Store.Do(Put("a", value));
        Assert.Equal(holds, Holds(Condition.OnColumn(Table, Bytes("a"), "n", comparison, Bytes(named))));
    }

    // the value (null: no row) → comparison → what is named → holds
    public static TheoryData<string?, Comparison, string, bool> Amounts =>
        new()
        {
            { "9", Comparison.GreaterOrEqual, "10", false },
            { "100", Comparison.GreaterOrEqual, "5", true },
            { "1.0", Comparison.Equal, "1", true },
            { "-2", Comparison.Less, "1e-3", true },
            { null, Comparison.Less, "1", true },
            { null, Comparison.Equal, "0", true },
            { "many", Comparison.Less, "1", false },
            { "many", Comparison.Equal, "0", false },
            { "many", Comparison.NotEqual, "0", true },
            { "", Comparison.NotEqual, "0", true },
        };

    [Theory]
    [MemberData(nameof(Amounts))]
    public void A_condition_on_an_amount_compares_numbers(
        string? value,
        Comparison comparison,
        string named,
        bool holds
    )
    {
        if (value is not null)
        {
            Store.Do(Put("a", value));
        }

        Assert.Equal(holds, Holds(Condition.OnAmount(Table, Bytes("a"), comparison, Bytes(named))));
    }

    [Fact]
    public void A_value_is_compared_by_its_bytes_and_none_is_only_unequal()
    {
        Store.Do(Put("a", "b"));
        bool Is(string key, Comparison comparison, string value) =>
            Holds(Condition.OnValue(Table, Bytes(key), comparison, Bytes(value)));
        Assert.True(Is("a", Comparison.Equal, "b"));
        Assert.True(Is("a", Comparison.Greater, "a\u00ff"));
        Assert.True(Is("a", Comparison.Less, "b\0"));
        Assert.False(Is("none", Comparison.Equal, ""));
        Assert.True(Is("none", Comparison.NotEqual, ""));
        Assert.False(Is("none", Comparison.LessOrEqual, "z"));
    }

    [Fact]
    public void A_precondition_becomes_the_condition_that_accepts_the_same()
    {
        Store.Do(Put("a"), Put("b"));
        Assert.Null(Condition.From(Table, Bytes("a"), Precondition.None));
        foreach (
            var when in new[]
            {
                Precondition.Exists,
                Precondition.Absent,
                Precondition.RevisionIn(2),
                Precondition.RevisionIn(1, 3),
                Precondition.RevisionIn(),
                new Precondition(PreconditionKind.RevisionNotIn, [2]),
                new Precondition(PreconditionKind.RevisionNotIn, [1]),
                new Precondition(PreconditionKind.RevisionNotIn, []),
            }
        )
        {
            Assert.Equal(when.Accepts(2), Holds(Condition.From(Table, Bytes("b"), when)!));
            Assert.Equal(when.Accepts(0), Holds(Condition.From(Table, Bytes("c"), when)!));
        }
    }

    private bool Holds(Condition condition) =>
        Assert.IsType<Outcome.Transacted>(Store.Do(new Transaction([], [condition], [], []))).Succeeded;
}
