module tasks

go 1.25
